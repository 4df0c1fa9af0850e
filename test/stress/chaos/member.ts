/** A chaos test node, with a leader job and registry clients. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type RaftError, RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { serve } from '../../support/worker.ts';
import { useRegistry } from './clients.ts';
import { logLeadership } from './leadership-log.ts';
import { writeToLedger } from './ledger-client.ts';
import { withMessageLog } from './message-log.ts';
import { Journal } from './records.ts';
import {
  addressOf,
  ipOf,
  LEADER_TIMEOUT_MS,
  type MemberSettings,
  STORE_FAILURE_EXIT_CODE,
} from './settings.ts';
import { breakableSyncs } from './syncs.ts';
import { transportOf } from './transport.ts';

const settings: MemberSettings = JSON.parse(process.argv[2] ?? '');
const ip = ipOf(settings.host);
const journal = new Journal(settings.journal);
const directory = join(settings.disk, 'raft');

journal.write({ is: 'start', disk: settings.wipes });
const syncs = await breakableSyncs();
try {
  mkdirSync(directory, { recursive: true });
} catch {
  process.exit(STORE_FAILURE_EXIT_CODE);
}
const raft = new RaftNode({
  ip,
  members: settings.members.map(ipOf),
  transport: withMessageLog(
    ip,
    transportOf(settings.transport, { address: addressOf, secret: settings.secret }),
    journal,
  ),
  store: new FileStore(join(directory, 'state')),
  leaderTimeoutMs: LEADER_TIMEOUT_MS,
  registry: true,
  stopOnSignals: true,
});
raft.on('error', (error) => onError(error as RaftError));

const calls = {
  start: async () => {
    await raft.start().catch((error) => {
      onError(error);
      throw error;
    });
    logLeadership(raft, journal);
    writeToLedger(raft, settings.ledger);
    useRegistry(raft, journal);
  },
  state: async () => ({
    leader: raft.leader?.ip ?? null,
    leads: raft.isLeader(),
    learns: raft.metrics().learning,
    members: raft.members,
    state: raft.state,
    term: raft.term,
    rejoining: raft.metrics().rejoining,
    wall: new Date().toISOString(),
  }),
  resign: async () => raft.resign(),
  add: async (peer: string) => raft.addPeer(peer),
  promote: async (peer: string) => raft.promote(peer),
  remove: async (peer: string) => raft.removePeer(peer),
  publish: async (key: string) => {
    await raft.publish(key, ip);
  },
  read: async (key: string) => raft.readDatum(key),
  failSyncs: async (fail: boolean) => {
    syncs.fail = fail;
  },
  /** Blocks the process for `ms`. */
  block: async (ms: number) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  },
  /** Creates memory pressure by continuously allocating and releasing memory for `ms`. */
  allocate: async (ms: number) => {
    const until = performance.now() + ms;
    for (let held: object[] = []; performance.now() < until; await delay(1)) {
      if (held.length > 20) held = [];
      held.push(Array.from({ length: 100_000 }, (_, at) => ({ at })));
    }
  },
};
export type MemberCalls = typeof calls;
serve(calls);

/** Exits the process on a store failure, so that the supervisor restarts the process. */
function onError({ code, message }: RaftError): void {
  journal.write({ is: 'error', code, message });
  if (code.startsWith('STORE_') || code === 'INTERNAL') process.exit(STORE_FAILURE_EXIT_CODE);
}
