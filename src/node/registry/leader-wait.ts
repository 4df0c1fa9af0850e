import { RaftError } from '../../core/errors.ts';
import { type PeerSnapshot, RaftPeer } from '../../core/peer.ts';
import { noLeader } from '../../core/registry/writes.ts';
import { errorField, notRunning } from '../../runtime/errors.ts';
import { detached } from '../../runtime/process/async-context.ts';
import { Waiters } from '../../runtime/waiters.ts';
import type { NodeDriver } from '../driver.ts';

const MAX_HELD = 10_000;

interface Call {
  readonly number: number;
  readonly isWrite: boolean;
  readonly send: () => Promise<unknown>;
  readonly resolve: (result: never) => void;
  readonly reject: (error: unknown) => void;
  /** The latest rejection by a node that no longer leads, and the term in which it was taken for the leader. */
  refusal?: { readonly term: number; readonly error: unknown };
  /** One election timeout after the call first had to wait. */
  deadline?: number;
}

/**
 * Carries the registry calls of scheduled runs through a change of leader (see "Calls of a run" in protocol.md).
 * A call that finds no leader waits up to one election timeout for the next one. A write is sent again only if it
 * certainly had no effect, and never after a later write that may have had one.
 */
export class LeaderWait {
  readonly #driver: NodeDriver;
  readonly #leaderWaiters = new Waiters<PeerSnapshot>();
  /** The calls that are waiting to be sent, in the order in which they were made. */
  readonly #held: Call[] = [];
  /** The writes that are waiting for their outcome. */
  readonly #sentWrites = new Set<Call>();
  #lastNumber = 0;
  /** The number of the latest write that may have taken effect. */
  #lastAccepted = 0;
  #lastLeader: PeerSnapshot | null = null;
  #cancelTimer: () => void = () => {};

  constructor(driver: NodeDriver) {
    this.#driver = driver;
  }

  /** @throws RaftError `BUSY`, `NO_LEADER`, `NOT_RUNNING`, or the last error of `send` */
  call<T>(kind: 'read' | 'write', send: () => Promise<T>): Promise<T> {
    if (this.#held.length >= MAX_HELD)
      return Promise.reject(
        new RaftError('BUSY', 'too many calls are waiting for a leader; try again later'),
      );
    return new Promise<T>((resolve, reject) =>
      this.#hold({ number: ++this.#lastNumber, isWrite: kind === 'write', send, resolve, reject }),
    );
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
    this.#cancelTimer();
    for (let [call] = this.#held; call !== undefined; [call] = this.#held) {
      const isReady = leader !== null && this.#canSend(call, leader.term);
      if (!isReady && this.#waitFor(call)) return;
      this.#held.shift();
      if (isReady) void this.#send(call, leader.term);
      else call.reject(this.#driver.isRunning ? (call.refusal?.error ?? noLeader()) : notRunning('node'));
    }
  }

  /** Sets the timer to the deadline of `call`. Returns false if waiting cannot help it any more. */
  #waitFor(call: Call): boolean {
    const { clock } = this.#driver.options;
    const leftMs = this.#deadlineOf(call) - clock.now();
    if (leftMs <= 0 || !this.#driver.isRunning || this.#isOvertaken(call)) return false;
    this.#cancelTimer = detached(() => clock.setTimer(() => this.update(), Math.ceil(leftMs)));
    return true;
  }

  #hold(call: Call): void {
    const at = this.#held.findLastIndex(({ number }) => number < call.number) + 1;
    this.#held.splice(at, 0, call);
    if (at > 0) this.#deadlineOf(call);
    this.update();
  }

  #deadlineOf(call: Call): number {
    const { clock, timing } = this.#driver.options;
    call.deadline ??= clock.now() + timing.leaderTimeoutMs;
    return call.deadline;
  }

  #canSend(call: Call, term: number): boolean {
    if (call.refusal === undefined) return true;
    if (term <= call.refusal.term || this.#isOvertaken(call)) return false;
    // A later write that has no outcome yet may still overtake this one.
    return !call.isWrite || ![...this.#sentWrites].some(({ number }) => number > call.number);
  }

  #isOvertaken({ isWrite, number }: Call): boolean {
    return isWrite && number < this.#lastAccepted;
  }

  async #send(call: Call, term: number): Promise<void> {
    if (call.isWrite) this.#sentWrites.add(call);
    let isRefused = false;
    try {
      call.resolve((await call.send()) as never);
    } catch (error) {
      isRefused = this.#isRefusal(call, term, error);
      if (isRefused) call.refusal = { term, error };
      else call.reject(error);
    }
    this.#sentWrites.delete(call);
    if (call.isWrite && !isRefused) this.#lastAccepted = Math.max(this.#lastAccepted, call.number);
    if (isRefused) this.#hold(call);
    else if (this.#held.length > 0) this.update();
  }

  /** Whether `error` shows that the leader of `term` has gone, and that it is safe to repeat the call. */
  #isRefusal({ isWrite }: Call, term: number, error: unknown): boolean {
    const code = errorField(error, 'code');
    if (code === 'NO_LEADER' || code === 'NOT_LEADER') return true;
    if (isWrite) return false;
    const isUnanswered = code === 'UNREACHABLE' || code === 'TIMEOUT';
    return code === 'NOT_RUNNING' || (isUnanswered && this.#findLeader()?.term !== term);
  }

  #findLeader(): PeerSnapshot | null {
    const { isRunning, core, foundLeader } = this.#driver;
    if (!isRunning) return null;
    if (core.peers.isApplicationLeader) return core.peers.self.snapshot();
    if (core.peers.leader !== null) return RaftPeer.from(core.peers.leader).snapshot();
    return foundLeader && { ...new RaftPeer(foundLeader.ip).snapshot(), ...foundLeader, state: 'LEADER' };
  }
}
