import { RaftError } from '../../core/errors.ts';
import { noLeader } from '../../core/registry/writes.ts';
import { errorField, notRunning } from '../../runtime/errors.ts';
import type { LeasedRun } from '../../runtime/jobs/running-jobs.ts';
import { detached } from '../../runtime/process/async-context.ts';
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
 * Carries the registry calls of one scheduled run through a change of leader (see "Calls of a run" in protocol.md).
 * A call that finds no leader waits up to one election timeout for the next one. A write is sent again only if it
 * certainly had no effect, and never after a later write that may have had one.
 */
export class RunQueue {
  readonly #run: LeasedRun;
  readonly #driver: NodeDriver;
  readonly #leaderTerm: () => number | undefined;
  /** The calls that are waiting to be sent, in the order in which they were made. */
  readonly #held: Call[] = [];
  /** The calls that are waiting for their outcome. */
  readonly #sent = new Set<Call>();
  #lastNumber = 0;
  /** The number of the latest write that may have taken effect. */
  #lastAccepted = 0;
  #cancelTimer: () => void = () => {};

  /** @param leaderTerm returns undefined while there is no leader */
  constructor(run: LeasedRun, driver: NodeDriver, leaderTerm: () => number | undefined) {
    this.#run = run;
    this.#driver = driver;
    this.#leaderTerm = leaderTerm;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0 && this.#sent.size === 0;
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

  /** Sends or rejects the waiting calls, up to the first that must go on waiting. */
  update(): void {
    const term = this.#leaderTerm();
    this.#cancelTimer();
    for (let [call] = this.#held; call !== undefined; [call] = this.#held) {
      // Another attempt may have written since. This write could then set its cursor back, for example.
      const isStale = call.isWrite && !this.#run.holdsLease();
      const isReady = !isStale && term !== undefined && this.#canSend(call, term);
      if (!isStale && !isReady && this.#waitFor(call)) return;
      this.#held.shift();
      if (isReady) void this.#send(call, term);
      else if (!this.#driver.isRunning) call.reject(notRunning('node'));
      else call.reject(isStale ? runHasEnded() : (call.refusal?.error ?? noLeader()));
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
    return !call.isWrite || ![...this.#sent].some(({ isWrite, number }) => isWrite && number > call.number);
  }

  #isOvertaken({ isWrite, number }: Call): boolean {
    return isWrite && number < this.#lastAccepted;
  }

  async #send(call: Call, term: number): Promise<void> {
    this.#sent.add(call);
    let isRefused = false;
    try {
      call.resolve((await call.send()) as never);
    } catch (error) {
      isRefused = this.#isRefusal(call, term, error);
      if (isRefused) call.refusal = { term, error };
      else call.reject(error);
    }
    this.#sent.delete(call);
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
    return code === 'NOT_RUNNING' || (isUnanswered && this.#leaderTerm() !== term);
  }
}

function runHasEnded(): RaftError {
  return new RaftError(
    'NO_LEADER',
    'the write was still waiting to be sent, and its scheduled run has ended or lost its run lease; nothing was written',
  );
}
