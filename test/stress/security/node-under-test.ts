import {
  type NacosDatumStore,
  RaftNode,
  type RaftNodeOptions,
  type RaftStore,
  type StoredState,
  type Transport,
} from 'raftbeat';
import { cleanups } from '../../support/transports/http.ts';

/** The other members, which are never started. */
export const OTHERS = ['m:1', 'n:1'] as const;

/** The Nacos rules require a datum store beside a durable store. */
const NO_DATUMS: NacosDatumStore = {
  open: async () => [],
  write: async () => {},
  remove: async () => {},
  close: async () => {},
};

/**
 * Starts a node for one test. The node's wait before its first election lasts longer than the test, so only
 * requests can change the node's state.
 *
 * @returns the node, and `captureState`, which returns a copy of its observable state
 */
export async function startNodeUnderTest(
  ip: string,
  transport: Transport,
  options: Partial<RaftNodeOptions> = {},
) {
  const saves: StoredState[] = [];
  const store: RaftStore = {
    durable: true,
    open: async () => ({ term: 3, voteFor: null, promisedMs: 0 }),
    save: async (state) => {
      saves.push(state);
    },
    fold: () => {},
    close: async () => {},
  };
  const node = new RaftNode({
    ip,
    members: [ip, ...OTHERS],
    transport,
    store,
    leaderTimeoutMs: 3_600_000,
    random: () => 0.9,
    ...(options.rules === 'nacos' && { nacosDatums: NO_DATUMS }),
    ...options,
  });
  const events: string[] = [];
  for (const name of ['stateChange', 'leaderLost', 'leaderElectFinished', 'makeLeader', 'error'] as const)
    node.on(name, () => events.push(name));
  cleanups.push(() => node.stop());
  await node.start();
  const captureState = (): unknown =>
    structuredClone({
      peers: node.peers.map(({ ip, state, term, voteFor }) => ({ ip, state, term, voteFor })),
      ...{ state: node.state, term: node.term, leader: node.leader, leads: node.isLeader(), saves, events },
      keys: options.rules === 'nacos' ? node.nacos.keys() : node.keys(),
    });
  return { ip, node, captureState };
}
