import { RaftError } from '../../core/errors.ts';
import type { Beat, Beats } from '../../core/messages.ts';

/** At least this many heartbeats are remembered. A copy of a forgotten one counts as new. */
const GENERATION_SIZE = 256;

/**
 * Rejects late copies of heartbeats (section 3, promise). A queue that kept redelivering the last heartbeat of a
 * dead leader would otherwise postpone the election forever.
 *
 * Heartbeats are compared by identity, not by age. An earlier `sentAt` proves nothing, because messages can be
 * reordered, and a sender's clock starts again with its process.
 */
export class SeenHeartbeats {
  /** When each heartbeat was first handled. */
  #recent = new Map<string, number>();
  #older = new Map<string, number>();

  /**
   * @param graceMs how long copies are accepted. A transport that sends a request twice may return either reply
   * @throws RaftError `OUT_OF_DATE` for a later copy
   */
  check(heartbeat: Beat | Beats, now: number, graceMs: number): void {
    if (heartbeat.sentAt === undefined) return;
    const identity = identityOf(heartbeat);
    const firstAt = this.#recent.get(identity) ?? this.#older.get(identity) ?? now;
    if (this.#recent.size >= GENERATION_SIZE) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(identity, firstAt);
    if (now - firstAt >= graceMs)
      throw new RaftError(
        'OUT_OF_DATE',
        `this heartbeat was already delivered ${Math.round(now - firstAt)} ms ago`,
      );
  }
}

/** Heartbeats that are sent at the same instant differ in the data that they carry. */
function identityOf(heartbeat: Beat | Beats): string {
  if ('peer' in heartbeat) {
    const { peer, sentAt, data } = heartbeat;
    return [peer.ip, peer.term, sentAt, data?.prev.seq, data?.batches.length, data?.committed.seq].join();
  }
  const { ip, process, sentAt, since, version } = heartbeat;
  return [ip, process, sentAt, since, version].join();
}
