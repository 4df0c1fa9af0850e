import { runInput } from '../core/input.ts';
import { commit, sendData } from '../core/leader.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Input, Mailbox } from '../runtime/driving/mailbox.ts';
import { isSuccessorBehind, type SuccessorChoice } from '../runtime/successor-choice.ts';
import type { PendingCalls } from './registry/pending-calls.ts';

interface Wait {
  /** Null if the leader is being removed, in which case the core starts the transfer. */
  readonly choice: SuccessorChoice | null;
  /** The resignations that follow the wait, in the order in which they were requested. */
  readonly resignations: (() => void)[];
  readonly cancelTimer: () => void;
}

/**
 * Gives the successor up to `requestTimeoutMs` to receive the leader's whole log, and a quorum the same time to commit
 * the pending writes. New writes are held meanwhile, or the successor of a busy leader would never catch up.
 */
export class SuccessorWait {
  readonly #mailbox: Mailbox;
  readonly #calls: PendingCalls;
  readonly #clock: Clock;
  #wait: Wait | null = null;
  /** The last term in which this leader waited because of its own removal. */
  #removalTerm: number | null = null;
  #isClosed = false;

  constructor(mailbox: Mailbox, calls: PendingCalls, clock: Clock) {
    this.#mailbox = mailbox;
    this.#calls = calls;
    this.#clock = clock;
  }

  /** Runs the input `resign` after any wait, and resolves with its result. */
  post<T>(choice: SuccessorChoice, resign: Input<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const resignOrWait: Input<{ result: T } | null> = (core, now) => {
        if (isSuccessorBehind(core, choice) || this.#hasUncommittedWrites) this.#begin(choice);
        if (this.#wait === null) return { result: resign(core, now) };
        this.#wait.resignations.push(() => this.#mailbox.deliver(resign, resolve, reject));
        // The next heartbeat may come too late, and with `sendBeatOnly` it would carry no data.
        runInput(core, now, () => sendData(core, false));
        return null;
      };
      this.#mailbox.deliver(resignOrWait, (done) => done && resolve(done.result), reject);
    });
  }

  /** Must be called after each input to the core. */
  update(): void {
    const { core } = this.#mailbox;
    const { isProtocolLeader, self } = core.peers;
    if (isProtocolLeader && !core.votes && this.#removalTerm !== self.term) {
      this.#removalTerm = self.term;
      this.#begin(null);
    }
    if (this.#wait === null) return;
    const { choice } = this.#wait;
    const isBehind = isSuccessorBehind(core, choice ?? {});
    // A leader hands over as soon as its removal is committed, so it is the commit that has to wait.
    if (choice === null && isProtocolLeader) this.#holdCommits(isBehind);
    else if (!isBehind && !this.#hasUncommittedWrites) this.#end();
  }

  /** Ends the current wait and prevents further ones, because the node has stopped or its process has crashed. */
  close(): void {
    this.#isClosed = true;
    this.#end();
  }

  /**
   * With more than three voters, the successor can have a write that is not committed yet. A resignation would fail
   * that write with `OUTCOME_UNKNOWN`.
   */
  get #hasUncommittedWrites(): boolean {
    const { datums, peers } = this.#mailbox.core;
    if (datums === null || !peers.isProtocolLeader || this.#calls.size === 0) return false;
    return datums.last.seq > datums.base.seq;
  }

  #begin(choice: SuccessorChoice | null): void {
    if (this.#wait !== null || this.#isClosed) return;
    const cancelTimer = this.#clock.setTimer(() => this.#end(), this.#mailbox.core.timing.requestTimeoutMs);
    this.#wait = { choice, resignations: [], cancelTimer };
    this.#calls.holdWrites();
  }

  #end(): void {
    const wait = this.#wait;
    if (wait === null) return;
    this.#wait = null;
    wait.cancelTimer();
    this.#holdCommits(false);
    for (const resign of wait.resignations) resign();
    // Writes may be queued ahead of the resignation, so they must stay held until it has run.
    this.#mailbox.deliver(() => this.#calls.releaseWrites());
  }

  #holdCommits(isHeld: boolean): void {
    const { registry } = this.#mailbox.core;
    if (registry === null || registry.holdsCommits === isHeld) return;
    registry.holdsCommits = isHeld;
    if (!isHeld) this.#mailbox.deliver(commitIfLeader);
  }
}

const commitIfLeader: Input<void> = (core, now) =>
  runInput(core, now, () => {
    if (core.peers.isProtocolLeader) commit(core);
  });
