import { RaftError } from '../../core/errors.ts';

/** The result of {@link checkVoters}. */
export interface VotersCheck {
  /** Whether the next node may be restarted. */
  readonly ok: boolean;
  /** Why not, as text for an operator. Empty if `ok` is true. */
  readonly problems: readonly string[];
}

interface Gated {
  readonly internalGate?: { check(): Promise<VotersCheck> };
}

/**
 * The deploy gate: checks that there is a leader, and that every voter can vote and call its peers. It gives the
 * verdict of `raftbeat state --voters --strict` through the node's own transport, which must carry `state`
 * requests. After each restart, poll the restarted node until `ok` is true. If that node only accepts
 * connections, poll another.
 *
 * **Do not use it as a readiness, liveness or startup probe.** It fails on every node while one voter is down.
 *
 * Each request times out after one election timeout. Concurrent calls share their requests, but no result
 * predates its call. A node that is stopping or stopped gives `ok: false` at once.
 *
 * @example
 * ```ts
 * import { checkVoters } from 'raftbeat';
 * import { fromEnv } from 'raftbeat/env';
 *
 * const raft = fromEnv();
 * await raft.start();
 * const { ok, problems } = await checkVoters(raft);
 * console.log(ok ? 'restart the next node' : problems);
 * ```
 *
 * @param raft a `RaftNode` or a `RaftHost`
 * @throws RaftError `UNSUPPORTED` for a replica, a group, or a node with `rules: 'nacos'`
 */
export async function checkVoters(raft: { readonly ip: string }): Promise<VotersCheck> {
  const gate = (raft as Gated | undefined)?.internalGate;
  if (gate !== undefined) return gate.check();
  throw new RaftError(
    'UNSUPPORTED',
    "checkVoters requires a RaftHost, or a RaftNode without `rules: 'nacos'`. For a group, pass its host. Replicas need no deploy gate",
  );
}
