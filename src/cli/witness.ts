import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { RaftError } from '../core/errors.ts';
import type { Member } from '../core/membership.ts';
import { isSameNodeId } from '../core/node-id.ts';
import { memberWithoutScheme, toEndpoint, withoutScheme } from '../env/address.ts';
import { idOf, parseMembers, SECRET_VARIABLES, secretVariables } from '../env/parse.ts';
import { RaftNode } from '../node/node.ts';
import { refuseOutsideDevelopment } from '../runtime/development.ts';
import { sanitize } from '../runtime/reporting/printable.ts';
import type { Receive, Transport } from '../runtime/transport.ts';
import { FileStore } from '../stores/file/file.ts';
import { type PathSetting, relativePathProblems } from '../stores/paths.ts';
import { HttpTransport } from '../transports/http/http.ts';
import { withOptOut } from '../transports/shared/secret.ts';
import { type Command, usageError } from './command.ts';
import { readSecret, SECRET_FILE_HELP } from './options.ts';

const OPTIONS = {
  members: { type: 'string' },
  data: { type: 'string' },
  bind: { type: 'string' },
  preset: { type: 'string', default: 'lan' },
  'secret-file': { type: 'string' },
  unauthenticated: { type: 'boolean', default: false },
} as const;

const NO_SECRET =
  "the witness has no secret, so any client that reaches its port could act as a cluster member. Put the cluster's secret in RAFTBEAT_SECRET, or pass --secret-file";

const STORE_NAME = 'raft';

const DATA_FLAG: PathSetting = {
  name: '--data',
  example: '/var/lib/raftbeat-witness',
  hasStore: (directory) => existsSync(join(directory, STORE_NAME)),
};

export const witness: Command = {
  usage: 'witness ID',
  summary: 'Runs a tiebreaker for a two-server cluster: a member that votes but never becomes leader.',
  details: `ID is the witness's host:port, as the other members reach it.

Two servers alone lose their quorum when either one fails. A witness on a third machine, which can be small, lets
the cluster tolerate one failure. List it in the servers' members as { ip: ID, priority: 0 }.

The witness uses the HTTP transport and stores no registry data. A cluster with a registry needs a third server.

  --members ID,...  all members, including the witness
  --data DIR        absolute path of a directory for its term and vote; must persist across restarts and deploys
  --bind HOST       address to listen on; use 0.0.0.0 if ID has a host name (default: the host in ID)
  --preset NAME     timing preset, normally that of the servers: lan, wan or service (default: lan)
${SECRET_FILE_HELP}
  --unauthenticated run without a secret; any client that reaches the port can then act as a member

SIGTERM and SIGINT end the witness by that signal, without an exit code.
Exit codes: 0: this help was shown; 1: the witness failed; 2: usage error.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const [id, more] = positionals;
    if (id === undefined || more !== undefined)
      throw usageError("witness: expected one ID (the witness's own host:port)");
    const { data, bind, unauthenticated } = values;
    const ip = withoutScheme(id);
    const others = readOthers(values.members ?? '', ip);
    if (data === undefined)
      throw usageError('--data is required: the witness needs a directory to persist its vote');
    const { preset } = values;
    if (preset !== 'lan' && preset !== 'wan' && preset !== 'service')
      throw usageError(`--preset must be lan, wan or service, got '${preset}'`);
    const secret = readSecret(values['secret-file']);
    refuseOutsideDevelopment(
      ...(secret === undefined && !unauthenticated ? [withOptOut(NO_SECRET, '--unauthenticated')] : []),
      ...relativePathProblems(data, DATA_FLAG),
    );
    warnOfEmptySecrets(secret !== undefined);
    const http = new HttpTransport({
      unauthenticated,
      ...(secret === undefined ? {} : { secret }),
      ...(bind === undefined ? {} : { bind: { host: bind } }),
    });
    const registry = new AbortController();
    const raft = new RaftNode({
      ip,
      members: [{ ip, priority: 0 }, ...others],
      transport: withoutRegistry(http, () => registry.abort()),
      store: new FileStore(join(data, STORE_NAME)),
      preset,
      stopOnSignals: true,
    });
    raft.on('makeLeader', ({ leader, term }) =>
      console.log(sanitize(`${leader.ip} is the leader in term ${term}`)),
    );
    raft.on('error', ({ code, message }) => console.error(sanitize(`${code} ${message}`)));
    await raft.start();
    console.log(`${ip} votes as a witness`);
    // A witness never runs the job. This call only waits until the node stops, and throws if the node failed.
    await raft.whileLeader(() => {}, { name: 'raftbeat witness', signal: registry.signal });
    await raft.stop();
    if (registry.signal.aborted) throw new RaftError('UNSUPPORTED', HAS_REGISTRY);
    return 0;
  },
};

/** Returns the members besides the witness `ip`. Like `fromEnv`, it ignores `http://` before an address. */
function readOthers(text: string, ip: string): readonly (string | Member)[] {
  const others = parseMembers('--members', text)
    .map(memberWithoutScheme)
    .filter((member) => !isSameNodeId(idOf(member), ip));
  if (others.length < 2) throw usageError('--members must list at least two members besides the witness');
  // The error quotes the member, into which a broken env file may have merged the secret's assignment.
  for (const member of others) toEndpoint('--members', idOf(member).replace(/=.*/s, '=...'));
  return others;
}

/**
 * Warns about empty secret variables, which usually come from a deployment template that refers to an unset
 * variable.
 */
function warnOfEmptySecrets(hasSecret: boolean): void {
  const nonEmpty = secretVariables(process.env);
  const effect = hasSecret
    ? 'it is ignored'
    : "the witness runs without a secret. Set it to the cluster's secret";
  for (const name of SECRET_VARIABLES) {
    if (name in process.env && !nonEmpty.includes(name))
      console.error(`raftbeat: warning: ${name} is empty, so ${effect}`);
  }
}

const HAS_REGISTRY = 'a witness cannot join a cluster with a registry; run a third server instead';

/**
 * Wraps `transport` so that it rejects requests from a cluster that uses a registry. A witness stores no
 * data, so its vote could elect a leader that lacks committed writes.
 */
function withoutRegistry(transport: Transport, onRegistryDetected: () => void): Transport {
  return {
    start: (local, receive, failed, warn) => {
      const guarded: Receive = async (request, from, gone) => {
        const hasRegistry =
          typeof request === 'object' &&
          request !== null &&
          ('membersRevision' in request || 'data' in request);
        if (!hasRegistry) return receive(request, from, gone);
        onRegistryDetected();
        return { code: 'UNSUPPORTED', message: HAS_REGISTRY };
      };
      return transport.start(local, guarded, failed, warn);
    },
    request: (to, request, options) => transport.request(to, request, options),
    stop: () => transport.stop(),
  };
}
