import { parseArgs } from 'node:util';
import type { ScheduleAction, SchedulesRequest } from '../wire/schedules.ts';
import { parseTime } from '../wire/time.ts';
import { rejectCredentials } from './address.ts';
import { type Command, usageError } from './command.ts';
import {
  CLIENT_FLAGS,
  CLIENT_HELP,
  read,
  readClientOptions,
  readSecret,
  SECRET_FILE_HELP,
} from './options.ts';
import { askDashboard, checkToken } from './schedules/dashboard-client.ts';
import { describeAction, describeList, describeSchedule, jsonOf } from './schedules/format.ts';
import { readHeaders } from './schedules/headers.ts';
import { askNode } from './schedules/node-client.ts';
import { readActionReply, readReport } from './schedules/replies.ts';

const OPTIONS = {
  ...CLIENT_FLAGS,
  'run-now': { type: 'boolean' },
  'run-again': { type: 'string', multiple: true },
  cancel: { type: 'string', multiple: true },
  pause: { type: 'boolean' },
  resume: { type: 'boolean' },
  header: { type: 'string', multiple: true },
  'token-file': { type: 'string' },
  'secret-file': { type: 'string' },
} as const;

type Flags = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

/** A report on 10,000 schedules with their attempts takes about half of this. */
const REPLY_LIMIT_BYTES = 64 * 2 ** 20;

export const schedules: Command = {
  usage: 'schedules URL [NAME]',
  summary:
    "Lists schedules, shows a schedule's recent attempts and errors, runs, pauses or resumes it, or cancels a run.",
  details: `With the cluster's secret, URL is the address of any node or host, as for \`raftbeat state\`.
With a token or --header, URL is that of a dashboard, such as https://example.com/jobs. Actions then require \`controls: true\`.
A remote dashboard's URL with neither a scheme nor a port uses HTTPS.

  --run-now         request an extra run of NAME; its success clears the alarm for lost runs, but redoes none
  --run-again TIME  request the run of NAME that was due at TIME, such as 2026-01-10T03:00:00Z; the time zone is required
                    With either, another run that waits for a retry gets its remaining attempts first, without their long delays.
  --cancel TIME     abort the signal of the run of NAME that was due at TIME, and do not retry it
                    This also drops a waiting retry or request. Later runs start as usual, so use --pause first.
  --pause           stop new runs of NAME
  --resume          end the pause of NAME
  --token-file FILE a file with the dashboard's token (default: the environment variable RAFTBEAT_UI_TOKEN)
  --header HEADER   send "Name: value" to the dashboard, for Basic or cookie authentication; can be repeated
                    @FILE reads one header from each line, which keeps a password out of the process list.
${SECRET_FILE_HELP}
${CLIENT_HELP}

Exit codes: 0: the schedules were listed, or the action was stored; 1: the command failed or its outcome is unknown;
2: usage error.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const [url, name, more] = positionals;
    const request = readRequest(values, name);
    if (url === undefined || more !== undefined)
      throw usageError(
        'schedules: expected a URL and at most one name; quote a name, time or header that contains spaces',
      );
    const reply = await ask(url, request, values);
    if (request.action !== undefined) {
      const done = readActionReply(reply, request.action, request.cancel);
      console.log(values.json ? jsonOf(done) : describeAction(done));
      return 0;
    }
    const report = readReport(reply);
    const describe = name === undefined ? describeList : describeSchedule;
    console.log(values.json ? jsonOf(report) : describe(report));
    return 0;
  },
};

function readRequest(flags: Flags, schedule: string | undefined): SchedulesRequest {
  const times = (flags['run-again'] ?? []).map((time) => parseTime('--run-again', time, 'BAD_OPTION'));
  const cancels = (flags.cancel ?? []).map((time) => parseTime('--cancel', time, 'BAD_OPTION'));
  const given: readonly (ScheduleAction | false | undefined)[] = [
    ...times.map(() => 'runNow' as const),
    ...cancels.map(() => 'pause' as const),
    flags['run-now'] && 'runNow',
    flags.pause && 'pause',
    flags.resume && 'resume',
  ];
  const [action, another] = given.filter((each) => typeof each === 'string');
  if (another !== undefined)
    throw usageError('schedules: give only one of --run-now, --run-again, --cancel, --pause and --resume');
  if (action !== undefined && !schedule)
    throw usageError("schedules: an action requires the schedule's name");
  if (cancels.length > 0)
    return { type: 'schedules', schedule, action, scheduledAtMs: cancels[0], cancel: true };
  return { type: 'schedules', schedule, action, scheduledAtMs: times[0] };
}

/** A flag takes precedence over the environment, and a token over a secret. */
function ask(url: string, request: SchedulesRequest, flags: Flags): Promise<unknown> {
  const { 'token-file': tokenFile, 'secret-file': secretFile } = flags;
  if (tokenFile !== undefined && secretFile !== undefined)
    throw usageError('schedules: give either --token-file or --secret-file');
  const headers = readHeaders(flags.header ?? []);
  const hasAuthorization = 'authorization' in headers;
  if (flags.header !== undefined && secretFile !== undefined)
    throw usageError('schedules: --header is for a dashboard, so it cannot be combined with --secret-file');
  if (hasAuthorization && tokenFile !== undefined)
    throw usageError('schedules: give either --token-file or an Authorization header');
  const options = { ...readClientOptions(flags), bodyLimitBytes: REPLY_LIMIT_BYTES };
  const token = secretFile === undefined && !hasAuthorization ? readToken(tokenFile) : undefined;
  const secret = token === undefined && flags.header === undefined ? readSecret(secretFile) : undefined;
  rejectCredentials(url);
  // A URL that was copied from the browser may have a query or a fragment.
  const bare = url.trim().replace(/[?#].*/s, '');
  return secret === undefined
    ? askDashboard(bare, { ...options, headers }, token, request)
    : askNode(bare, { ...options, secret }, request);
}

function readToken(file: string | undefined): string | undefined {
  if (file !== undefined) return checkToken('--token-file', read('token-file', file));
  const { RAFTBEAT_UI_TOKEN: token = '' } = process.env;
  return token.trim() === '' ? undefined : checkToken('RAFTBEAT_UI_TOKEN', token);
}
