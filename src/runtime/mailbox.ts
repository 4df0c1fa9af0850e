import type { RaftCore } from '../core/core.js';
import { RaftError } from '../core/errors.js';
import type { NacosDatumOutput, Output, SaveOutput } from '../core/outputs.js';
import type { DatumChange } from '../core/registry/datums.js';
import { detached } from './async-context.js';

/** The most requests of other peers that may wait during a save. */
const MAX_QUEUED = 1_000;

/** An input of a core. */
export type Input<T> = (core: RaftCore, now: number) => T;

/** Passes an input to the core when its turn comes; resolves when everything that the answer depends on is done. */
export type Submit = <T>(input: Input<T>) => Promise<T>;

/** Output that must be durable before anything that depends on it leaves this process. */
export type DurableOutput = SaveOutput | NacosDatumOutput;

/** An input that waits for its turn, and who waits for its result. */
interface QueuedInput {
  readonly input: Input<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The answer of the core; `refusal` instead if it refused the input. */
  result: unknown;
  rejection: RaftError | null;
}

/** An event of the core, and whether it is due even if this peer stops before its turn. */
interface DeferredEvent {
  readonly emit: () => void;
  readonly survivesStop: boolean;
}

/**
 * One core and its inputs: of a node, or of one group in a host. It handles one input at a time, always in this order:
 * the core takes it, its changes are saved, requests are sent, the caller gets the answer, listeners get the events.
 *
 * While a save is under way all other inputs wait. Otherwise peer a could send its vote for b, crash before the vote is on
 * disk, and vote for c in the same term after its restart (D4).
 */
export abstract class Mailbox {
  readonly core: RaftCore;
  /** Whether it takes input: until its stop, or a failure. Only the mailbox sets it. */
  isRunning = true;
  /** Whether an input waits for its save, and all others for that input. Only the mailbox sets it. */
  isSaving = false;
  readonly #queue: QueuedInput[] = [];
  /** Events that wait until everything they depend on is done. */
  #events: DeferredEvent[] | null = null;
  #current: QueuedInput | null = null;
  #isHandling = false;

  constructor(core: RaftCore) {
    this.core = core;
  }

  /** Whether the core holds a valid lease right now. */
  abstract isLeader(): boolean;

  /** The outcome of the latest transfer request: null if it was accepted, or if there was none. */
  protected abstract lastTransfer(): Promise<RaftError | null>;

  /** Returns the time, after the core got all news that it must have before its next input. */
  protected abstract now(): number;

  /** Resolves when `output` is on disk. */
  protected abstract persist(output: DurableOutput): Promise<void>;

  /** Does what the core asks for, now that everything before it is on disk. */
  protected abstract execute(output: Exclude<Output, DurableOutput>): void;

  /** Called after each input, before anything is saved or sent, and again after a save. */
  protected abstract changed(): void;

  /** A save failed, or an assertion did: this peer may have forgotten something, and must stop. */
  protected abstract failed(cause: unknown): void;

  /** Why inputs are refused after the stop. */
  protected abstract notRunning(): RaftError;

  /** A majority has stored `changes`. Called before any save, so that they are reported even if this peer stops meanwhile. */
  protected committed(_changes: readonly DatumChange[]): void {}

  /** How many inputs wait: for their turn, or for a save. */
  get queueLength(): number {
    return this.#queue.length + (this.#current === null ? 0 : 1);
  }

  /**
   * Passes a request to the core when its turn comes; resolves with its result when everything that it depends on is done.
   *
   * @throws RaftError `NOT_RUNNING`, `BUSY`, `STORE_FAILED`, or what the input throws
   */
  submit<T>(input: Input<T>, maxWaiting: number = MAX_QUEUED): Promise<T> {
    if (this.#queue.length >= maxWaiting)
      return Promise.reject(new RaftError('BUSY', 'request queue is full'));
    return new Promise<T>((resolve, reject) => this.deliver(input, resolve, reject));
  }

  /** Does the same as `submit` without its limit, for inputs of this process itself: there are only as many as it began. */
  post<T>(input: Input<T>): Promise<T> {
    return this.submit(input, Infinity);
  }

  /** Does the same as `post` without a promise: it calls either `resolve` or `reject`, once. */
  deliver<T>(
    input: Input<T>,
    resolve: (result: T) => void = ignore,
    reject: (error: unknown) => void = ignore,
  ): void {
    if (!this.isRunning) {
      reject(this.notRunning());
      return;
    }
    const entry = {
      input,
      resolve: resolve as QueuedInput['resolve'],
      reject,
      result: undefined,
      rejection: null,
    };
    if (this.#isHandling) this.#queue.push(entry);
    // Otherwise the next heartbeat, and every one after it, would inherit the async context of this caller.
    else detached(() => this.#handleAll(entry));
  }

  /**
   * Transfers leadership without waiting for jobs. Resolves with the successor once it has accepted.
   *
   * @throws RaftError like `RaftCore.resign`, or the error of the transfer request, after which the core no longer leads
   */
  async transferLeadership(to?: string): Promise<string> {
    const successor = await this.post((core, now) => core.resign(now, to));
    const error = await this.lastTransfer();
    if (error !== null) throw error;
    return successor;
  }

  /** Resolves when any leadership transfer caused by the inputs so far has been accepted or has failed. */
  async transferSettled(): Promise<void> {
    await this.post(ignore).catch(ignore);
    await this.lastTransfer();
  }

  /** Calls `emit` when everything that follows from the present input is done. If this peer stops before, only if `isOwed`. */
  protected deferEvent(emit: () => void, survivesStop = false): void {
    // Thousands of groups have none most of the time.
    this.#events ??= [];
    this.#events.push({ emit, survivesStop });
  }

  /** Takes no more input, and rejects everything that waits. */
  protected close(): void {
    this.isRunning = false;
    const waiting = this.#queue.splice(0);
    if (this.#current !== null) waiting.unshift(this.#current);
    this.#current = null;
    for (const { reject } of waiting) reject(this.notRunning());
  }

  /** After `close`: emits the waiting events that are owed. */
  protected emitFinalEvents(): void {
    this.#takeOutputs();
    for (const { emit, survivesStop } of this.#takeEvents()) if (survivesStop) emit();
  }

  /** Handles one mail after the other. If something has to be saved, the others wait for that. */
  #handleAll(first: QueuedInput | undefined): void {
    this.#isHandling = true;
    for (let entry = first; entry !== undefined; entry = this.#queue.shift()) {
      this.#current = entry;
      try {
        const now = this.now();
        if (!this.isRunning) break;
        try {
          entry.result = entry.input(this.core, now);
        } catch (error) {
          // A refusal is an answer, too. Any other error means that the core itself is at fault.
          if (!(error instanceof RaftError) || error.code === 'INTERNAL') throw error;
          entry.rejection = error;
        }
        const outputs = this.#takeOutputs();
        if (outputs.some(isDurable)) {
          void this.#saveAndExecute(entry, outputs).then(() => this.#handleAll(this.#queue.shift()));
          return;
        }
        this.changed();
        for (const output of outputs) this.execute(output as Exclude<Output, DurableOutput>);
        this.#complete(entry);
      } catch (cause) {
        this.#fail(entry, cause);
      }
    }
    this.#isHandling = false;
  }

  async #saveAndExecute(entry: QueuedInput, first: readonly Output[]): Promise<void> {
    this.isSaving = true;
    try {
      this.changed();
      for (let outputs = first; outputs.length > 0; outputs = this.#takeOutputs()) {
        for (const output of outputs) {
          if (isDurable(output)) await this.#save(output);
          else this.execute(output);
          if (!this.isRunning) return;
        }
      }
      this.isSaving = false;
      this.changed();
      this.#complete(entry);
    } catch (cause) {
      this.#fail(entry, cause);
    }
  }

  #takeOutputs(): readonly Output[] {
    const outputs = this.core.takeOutputs();
    for (const output of outputs) if (output.type === 'changes') this.committed(output.changes);
    return outputs;
  }

  async #save(output: DurableOutput): Promise<void> {
    await this.persist(output);
    if (output.type !== 'save' || !this.isRunning) return;
    const now = this.now();
    if (this.isRunning) this.core.saved(output.state, now, output.data);
  }

  #complete(entry: QueuedInput): void {
    // After a stop it has been rejected already.
    if (this.#current === entry) {
      if (entry.rejection === null) entry.resolve(entry.result);
      else entry.reject(entry.rejection);
    }
    this.#current = null;
    if (this.#events !== null && this.isRunning) for (const { emit } of this.#takeEvents()) emit();
  }

  #takeEvents(): readonly DeferredEvent[] {
    const events = this.#events ?? [];
    this.#events = null;
    return events;
  }

  #fail(entry: QueuedInput, cause: unknown): void {
    if (this.#current === entry) entry.reject(cause);
    this.#current = null;
    if (this.isRunning) this.failed(cause);
  }
}

function isDurable(output: Output): output is DurableOutput {
  return output.type === 'save' || output.type === 'nacosDatum';
}

function ignore(): void {}
