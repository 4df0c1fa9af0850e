import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { RaftError } from '../core/errors.js';
import { isSameIp } from '../core/spelling.js';
import { idOf, parseMembers, SECRET_VARIABLES, secretVariables } from '../env/parse.js';
import { RaftNode } from '../node/node.js';
import type { Receive, Transport } from '../runtime/transport.js';
import { FileStore } from '../stores/file/file.js';
import { HttpTransport } from '../transports/http/http.js';
import { bad, type Command, plain } from './command.js';
import { readSecret, SECRET_FILE_HELP } from './options.js';

const OPTIONS = {
  members: { type: 'string' },
  data: { type: 'string' },
  bind: { type: 'string' },
  preset: { type: 'string', default: 'lan' },
  'secret-file': { type: 'string' },
} as const;

export const witness: Command = {
  usage: 'witness IP',
  summary: 'Runs a member that votes and never leads, as the third one beside two servers.',
  details: `IP is the host and port where the other members reach it. With a witness either of two servers may fail, and the other one leads.
Without it nobody leads when one of them fails. Run it on a third machine, which may be small. The servers list it as
{ ip: IP, priority: 0 }. It speaks http, and keeps no data: a cluster with a registry needs a third server instead.

  --members IP,...  all members, the witness included
  --data DIR        where to keep its vote; this directory must survive restarts
  --bind HOST       where to listen (default: the host of IP)
  --preset NAME     the preset of the servers: lan, wan or service (default: lan)
${SECRET_FILE_HELP}

Exit codes: 0: a signal ended it; 1: it failed; 2: the command was called wrongly.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const [ip, more] = positionals;
    if (ip === undefined || more !== undefined) throw bad('witness: expected one IP, that of the witness');
    const { data, bind } = values;
    const others = parseMembers('--members', values.members ?? '').filter(
      (member) => !isSameIp(idOf(member), ip),
    );
    if (others.length < 2) throw bad('--members: expected at least two others beside the witness');
    if (data === undefined) throw bad('--data: expected a directory');
    const { preset } = values;
    if (preset !== 'lan' && preset !== 'wan' && preset !== 'service')
      throw bad(`--preset: expected lan, wan or service, got '${preset}'`);
    const secret = readSecret(values['secret-file']);
    warnOfEmptySecrets(secret !== undefined);
    const http = new HttpTransport({
      ...(secret === undefined ? {} : { secret }),
      ...(bind === undefined ? {} : { bind: { host: bind } }),
    });
    const registry = new AbortController();
    const raft = new RaftNode({
      ip,
      members: [{ ip, priority: 0 }, ...others],
      transport: withoutRegistry(http, () => registry.abort()),
      store: new FileStore(join(data, 'raft')),
      preset,
      stopOnSignals: true,
    });
    raft.on('makeLeader', ({ leader, term }) => console.log(plain(`${leader.ip} leads term ${term}`)));
    raft.on('error', ({ code, message }) => console.error(plain(`${code} ${message}`)));
    await raft.start();
    console.log(`${ip} votes`);
    // It never leads, so this lasts until the node stops, and throws if that is because of a failure.
    await raft.whileLeader(() => {}, { signal: registry.signal });
    await raft.stop();
    if (registry.signal.aborted) throw new RaftError('UNSUPPORTED', HAS_REGISTRY);
    return 0;
  },
};

/** An empty variable usually means that a template substituted one that was not set. */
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

const HAS_REGISTRY = 'the members have a registry: run a third server in place of the witness';

/** Refuses requests of a cluster with a registry. A witness has no data, so it would also vote for a leader that lacks some. */
function withoutRegistry(transport: Transport, found: () => void): Transport {
  return {
    start: (local, receive, failed, warn) => {
      const guarded: Receive = async (request, from, gone) => {
        const hasRegistry =
          typeof request === 'object' &&
          request !== null &&
          ('membersRevision' in request || 'data' in request);
        if (!hasRegistry) return receive(request, from, gone);
        found();
        return { code: 'UNSUPPORTED', message: HAS_REGISTRY };
      };
      return transport.start(local, guarded, failed, warn);
    },
    request: (to, request, options) => transport.request(to, request, options),
    stop: () => transport.stop(),
  };
}
