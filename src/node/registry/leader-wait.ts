import { type PeerSnapshot, RaftPeer } from '../../core/peer.ts';
import { notRunning } from '../../runtime/errors.ts';
import type { LeasedRun } from '../../runtime/jobs/running-jobs.ts';
import { Waiters } from '../../runtime/waiters.ts';
import type { NodeDriver } from '../driver.ts';
import { RunQueue } from './run-queue.ts';

/** Lets scheduled runs wait for the node that their registry calls go to. Each run has its own `RunQueue`. */
export class LeaderWait {
  readonly #driver: NodeDriver;
  readonly #leaderWaiters = new Waiters<PeerSnapshot>();
  /** Holds only the runs that have a pending call. */
  readonly #queues = new Map<LeasedRun, RunQueue>();
  #lastLeader: PeerSnapshot | null = null;

  constructor(driver: NodeDriver) {
    this.#driver = driver;
  }

  /** See `RunQueue.call`. */
  call<T>(run: LeasedRun, kind: 'read' | 'write', send: () => Promise<T>): Promise<T> {
    const queue = this.#queues.get(run) ?? new RunQueue(run, this.#driver, () => this.#findLeader()?.term);
    this.#queues.set(run, queue);
    return queue.call(kind, send).finally(() => this.#queues.get(run)?.isEmpty && this.#queues.delete(run));
  }

  /** Resolves with the node that registry calls go to. @throws RaftError `ABORTED`, `NOT_RUNNING` */
  async leader(signal: AbortSignal | undefined): Promise<PeerSnapshot> {
    return this.#findLeader() ?? this.#leaderWaiters.next(signal);
  }

  /** Ends the pending `leader` calls with the last leader. An error would fail the run, and repeat its work. */
  settleForLastLeader(): void {
    if (this.#lastLeader !== null) this.#leaderWaiters.resolveAll(this.#lastLeader);
  }

  /** Must be called when there is a new leader, and when the core has stopped. */
  update(): void {
    const leader = this.#findLeader();
    this.#lastLeader = leader ?? this.#lastLeader;
    if (leader !== null) this.#leaderWaiters.resolveAll(leader);
    else if (!this.#driver.isRunning) this.#leaderWaiters.rejectAll(notRunning('node'));
    for (const queue of this.#queues.values()) queue.update();
  }

  #findLeader(): PeerSnapshot | null {
    const { isRunning, core, foundLeader } = this.#driver;
    if (!isRunning) return null;
    if (core.peers.isApplicationLeader) return core.peers.self.snapshot();
    if (core.peers.leader !== null) return RaftPeer.from(core.peers.leader).snapshot();
    return foundLeader && { ...new RaftPeer(foundLeader.ip).snapshot(), ...foundLeader, state: 'LEADER' };
  }
}
