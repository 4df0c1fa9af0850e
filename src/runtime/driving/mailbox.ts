import type { RaftCore } from '../../core/core.ts';
import { RaftError } from '../../core/errors.ts';
import type { NacosDatumOutput, Output, SaveOutput } from '../../core/outputs.ts';
import type { DatumChange } from '../../core/registry/datums.ts';
import { detached } from '../process/async-context.ts';
import { resignNow, type SuccessorChoice } from '../successor-choice.ts';

/** The limit on inbound requests that queue up during a save. */
const MAX_QUEUED = 1_000;

/** An operation on a core. */
export type Input<T> = (core: RaftCore, now: number) => T;

/**
 * Queues an input for the core. Resolves with the input's result after the related state has been saved.
 */
export type Submit = <T>(input: Input<T>) => Promise<T>;

/** A core output that must be saved before any dependent request or reply is sent. */
export type DurableOutput = SaveOutput | NacosDatumOutput;

interface QueuedInput {
  readonly input: Input<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The input's return value. It is unset if the input threw, in which case `rejection` holds the error. */
  result: unknown;
  rejection: RaftError | null;
}

/** An event from the core. A stop discards it unless `survivesStop` is set. */
interface DeferredEvent {
  readonly emit: () => void;
  readonly survivesStop: boolean;
}

/**
 * Serializes the inputs of one core, for a node or a group. Each input goes through the same steps: run it,
 * save the changes, send requests, reply to the caller, emit events.
 *
 * Other inputs wait during a save. Otherwise node A could reveal its vote for node B, crash before the vote
 * is on disk, restart, and vote for node C in the same term (protocol rule D4).
 */
export abstract class Mailbox {
  readonly core: RaftCore;
  /** False after a stop or a failure. Read-only outside this class. */
  isRunning = true;
  /** Whether a save is blocking the queue. Read-only outside this class. */
  isSaving = false;
  readonly #queue: QueuedInput[] = [];
  /** Events to emit when the current input completes. */
  #events: DeferredEvent[] | null = null;
  #current: QueuedInput | null = null;
  #isHandling = false;

  constructor(core: RaftCore) {
    this.core = core;
  }

  /** Whether the core holds a valid lease right now. */
  abstract isLeader(): boolean;

  /**
   * Resolves with the error of the latest leadership transfer request, or with null if the request was
   * accepted or no request was made.
   */
  abstract lastTransfer(): Promise<RaftError | null>;

  /** Passes any clock jump or deferred heartbeat to the core, and returns the current time. */
  protected abstract now(): number;

  /** Resolves when `output` is on disk. */
  protected abstract persist(output: DurableOutput): Promise<void>;

  /** Executes an output. All earlier outputs are durable by now. */
  protected abstract execute(output: Exclude<Output, DurableOutput>): void;

  /** Called after each input, before anything is saved or sent, and again after a save. */
  protected abstract changed(): void;

  /** Called when a save or an assertion fails. The state can no longer be trusted, so the owner must stop. */
  protected abstract failed(cause: unknown): void;

  /** Returns the error for inputs that arrive after a stop. */
  protected abstract notRunning(): RaftError;

  /**
   * Reports committed changes. Called before saving, so that a stop during the save cannot lose the
   * notification.
   */
  protected committed(_changes: readonly DatumChange[]): void {}

  /** Whether the peer has a job or schedule, or undefined if it has not said. Only nodes report this. */
  peerHasJobs(_ip: string): boolean | undefined {
    return undefined;
  }

  /** Called after the core has handled a heartbeat reply from a peer that has a job or schedule. */
  onPeerWithJobs(): void {}

  /** The number of inputs that are queued or in progress. */
  get queueLength(): number {
    return this.#queue.length + (this.#current === null ? 0 : 1);
  }

  /**
   * Queues an input, and resolves with its result after its outputs have been saved and sent.
   *
   * @throws RaftError `NOT_RUNNING`, `BUSY`, `STORE_FAILED`, or the input's own error
   */
  submit<T>(input: Input<T>, maxWaiting: number = MAX_QUEUED): Promise<T> {
    if (this.#queue.length >= maxWaiting)
      return Promise.reject(new RaftError('BUSY', 'request queue is full'));
    return new Promise<T>((resolve, reject) => this.deliver(input, resolve, reject));
  }

  /**
   * Queues an input like `submit`, but without the queue limit. Use it for local inputs, because their
   * callers already limit how many are pending.
   */
  post<T>(input: Input<T>): Promise<T> {
    return this.submit(input, Infinity);
  }

  /**
   * Queues an input like `post`, but reports the outcome through callbacks. Exactly one callback is called,
   * and only one time.
   */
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
    // Leave the caller's async context, or the next heartbeat and every one after it would inherit that
    // context.
    else detached(() => this.#handleAll(entry));
  }

  /**
   * Transfers leadership without waiting for jobs. Resolves with the successor's id when the successor has
   * accepted the transfer.
   *
   * @throws any RaftError that `RaftCore.resign` throws, or the error of the transfer request. The core steps
   *   down even if the transfer request fails
   */
  async transferLeadership(choice: SuccessorChoice = {}): Promise<string> {
    const successor = await this.postResignation(choice, (core, now) => resignNow(core, now, choice));
    const error = await this.lastTransfer();
    if (error !== null) throw error;
    return successor;
  }

  /** Queues an input that gives up leadership, like `post`. A node first lets the successor catch up. */
  postResignation<T>(_choice: SuccessorChoice, resign: Input<T>): Promise<T> {
    return this.post(resign);
  }

  /**
   * Waits until the inputs queued so far have been processed, and any leadership transfer that they started
   * has been accepted or has failed.
   */
  async transferSettled(): Promise<void> {
    await this.post(ignore).catch(ignore);
    await this.lastTransfer();
  }

  /**
   * Calls `emit` when the current input completes. If the mailbox stops first, `emit` is called only if
   * `survivesStop` is set.
   */
  protected deferEvent(emit: () => void, survivesStop = false): void {
    // Allocate the array lazily, because a host has thousands of mostly idle mailboxes.
    this.#events ??= [];
    this.#events.push({ emit, survivesStop });
  }

  /** Stops accepting inputs and rejects the pending ones. */
  protected close(): void {
    this.isRunning = false;
    const waiting = this.#queue.splice(0);
    if (this.#current !== null) waiting.unshift(this.#current);
    this.#current = null;
    for (const { reject } of waiting) reject(this.notRunning());
  }

  /** Emits the deferred events that survive a stop. Call this after `close`. */
  protected emitFinalEvents(): void {
    this.#takeOutputs();
    for (const { emit, survivesStop } of this.#takeEvents()) if (survivesStop) emit();
  }

  /** Drains the queue synchronously until an input needs a save, and resumes after the save. */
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
          // A RaftError is a normal rejection. Anything else is a bug in the core.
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
    // If the input is no longer current, `close` has already rejected it.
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
