// Carries `schedules` requests from a transport to its node or host.
//
// The reply contains the application's errors, so a node refuses the request unless the transport has attached
// an authorized client to it. The client is stored under a symbol, which no message from the network can
// contain. A transport or wrapper that knows nothing of this therefore refuses the command, too.
import type { ErrorReply } from '../../core/errors.ts';
import type { RaftReply } from '../../wire/replies.ts';
import type { JobsReport, SchedulesReply, SchedulesRequest } from '../../wire/schedules.ts';
import type { Receive } from '../transport.ts';
import type { Client, Operations } from './operations.ts';

/** The symbol is registered, because the transport may belong to another copy of the package. */
const GRANT = Symbol.for('raftbeat: schedules grant');

interface Grant extends Client {
  /** Whether to shorten a list of schedules, so that it fits into a message. */
  readonly isBrief: boolean;
}

const REFUSED: ErrorReply = {
  code: 'UNAUTHORIZED',
  message:
    'the schedules command requires the HTTP or WebSocket transport with a secret, and remoteOrders must not be false. Otherwise, use the URL and the token of a dashboard',
};

/** Wraps the `receive` of a node or host to answer the `schedules` requests that a transport has authorized. */
export function withSchedulesCommand(receive: Receive, operations: Operations): Receive {
  const answer = async (request: GrantedRequest): Promise<SchedulesReply> => {
    const grant = request[GRANT];
    if (grant === undefined) return REFUSED;
    const reply = await operations.handle(request, grant);
    return grant.isBrief && 'schedules' in reply ? shorten(reply) : reply;
  };
  // `RaftReply` lists only the replies that a custom transport can meet.
  return (raw, from, gone) =>
    isSchedulesRequest(raw) ? (answer(raw) as Promise<RaftReply>) : receive(raw, from, gone);
}

/** Authorizes `schedules` requests. Only a transport that verifies the signature of every request may use it. */
export function grantingSchedules(receive: Receive): Receive {
  return (raw, from, gone) => {
    if (!isSchedulesRequest(raw) || GRANT in raw) return receive(raw, from, gone);
    const grant = {
      name: `an admin command from ${from}`,
      errors: true,
      isBrief: raw.schedule === undefined,
    };
    return receive({ ...raw, [GRANT]: grant }, from, gone);
  };
}

/** Sends a request to the local node or host, on behalf of a client that the caller has authorized. */
export function askLocally(
  receive: Receive,
  request: SchedulesRequest,
  client: Client,
): Promise<SchedulesReply> {
  return receive(
    { ...request, [GRANT]: { ...client, isBrief: false } },
    client.name,
  ) as Promise<SchedulesReply>;
}

type GrantedRequest = SchedulesRequest & { readonly [GRANT]?: Grant };

function isSchedulesRequest(raw: unknown): raw is GrantedRequest {
  return (raw as { readonly type?: unknown } | null | undefined)?.type === 'schedules';
}

/** Keeps only the latest attempt of each schedule. */
function shorten(report: JobsReport): JobsReport {
  return {
    ...report,
    schedules: report.schedules.map((each) => ({ ...each, attempts: each.attempts.slice(-1) })),
  };
}
