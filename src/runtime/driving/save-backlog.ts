import type { PeerSnapshot } from '../../core/peer.ts';
import type { Clock } from '../clock.ts';
import type { Mailbox } from './mailbox.ts';

/**
 * Finds out who leads after a follower's save has hung. The heartbeats that queued up meanwhile may come from
 * former leaders, so a leader counts only once a further heartbeat has arrived.
 */
export class SaveBacklog {
  /** The leader according to the core's events, which the application has not been told. */
  leader: PeerSnapshot | null;
  readonly #mailbox: Pick<Mailbox, 'core' | 'deliver'>;
  readonly #clock: Clock;
  #onEnd: (() => void) | null;
  #cancelTimer: () => void = () => {};

  /** @param onEnd called after the save, when `leader` is up to date. It is null if the core has lost its leader */
  constructor(
    mailbox: Pick<Mailbox, 'core' | 'deliver'>,
    clock: Clock,
    leader: PeerSnapshot,
    onEnd: () => void,
  ) {
    this.leader = leader;
    this.#mailbox = mailbox;
    this.#clock = clock;
    this.#onEnd = onEnd;
    // The first callback runs when the save has ended. The second then follows everything that has queued up.
    this.#afterQueue(() => this.#afterQueue(() => this.#awaitHeartbeat(mailbox.core.state.electionDue)));
  }

  cancel(): void {
    this.#onEnd = null;
    this.#cancelTimer();
  }

  /** Each heartbeat moves the election deadline away from `due`. Without one, the core loses its leader. */
  #awaitHeartbeat(due: number): void {
    const { state, timing } = this.#mailbox.core;
    if (this.leader === null || state.electionDue !== due) this.#onEnd?.();
    else
      this.#cancelTimer = this.#clock.setTimer(
        () => this.#afterQueue(() => this.#awaitHeartbeat(due)),
        timing.heartbeatMs,
      );
  }

  #afterQueue(run: () => void): void {
    this.#mailbox.deliver(
      () => {},
      () => this.#onEnd !== null && run(),
    );
  }
}
