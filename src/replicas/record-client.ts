import { RaftError } from '../core/errors.ts';
import type { Clock } from '../runtime/clock.ts';
import { abortable } from './abortable.ts';
import type { RecordCallOptions, SharedRecord } from './record.ts';

export interface RecordClientOptions {
  readonly clock: Clock;
  /** A function is evaluated for each call. */
  readonly timeoutMs: number | (() => number);
  /** The start of a timeout's message. */
  readonly timeoutText: string;
  /** The replica's label or the node's id. */
  readonly instance: string;
  /**
   * Called if `swap()` returns something other than a boolean. A driver's result object is truthy even when no
   * row matched. Unless this throws, a truthy result counts as stored.
   */
  readonly onNonBoolean: (result: unknown) => void;
}

interface Caller {
  readonly instance: string;
  readonly closeSignal: AbortSignal;
}

/** Keyed by the signal, because a wrapper of a record may copy the options. */
const callers = new WeakMap<AbortSignal, Caller>();

/** Returns the instance that makes a call, so that `MemoryRecord` can isolate it. */
export function callerOf({ signal }: RecordCallOptions): string | undefined {
  return callers.get(signal)?.instance;
}

/** Given a call's signal, returns a signal that is aborted when the `RecordClient` that made the call is closed. */
export function closeSignalOf(signal: AbortSignal): AbortSignal | undefined {
  return callers.get(signal)?.closeSignal;
}

/** Calls a shared record with a deadline, even if the record ignores its signal. Calls must not overlap. */
export class RecordClient {
  readonly #record: Pick<SharedRecord, 'read' | 'swap'>;
  readonly #options: RecordClientOptions;
  #current: AbortController | null = null;
  #closed = new AbortController();

  constructor(record: Pick<SharedRecord, 'read' | 'swap'>, options: RecordClientOptions) {
    this.#record = record;
    this.#options = options;
  }

  read(): Promise<string | null> {
    return this.#call((options) => this.#record.read(options));
  }

  async swap(expected: string | null, next: string): Promise<boolean> {
    const result: unknown = await this.#call((options) => this.#record.swap(expected, next, options));
    if (typeof result !== 'boolean') this.#options.onNonBoolean(result);
    return Boolean(result);
  }

  /** Rejects the current call, and all calls until `reopen`. The default reason is an `AbortError`. */
  close(reason: Error = AbortSignal.abort().reason): void {
    this.#closed.abort(reason);
    this.#current?.abort(reason);
  }

  reopen(): void {
    if (this.#closed.signal.aborted) this.#closed = new AbortController();
  }

  async #call<T>(run: (options: RecordCallOptions) => Promise<T>): Promise<T> {
    this.#closed.signal.throwIfAborted();
    const { clock, timeoutMs: limit, timeoutText, instance } = this.#options;
    const timeoutMs = typeof limit === 'number' ? limit : limit();
    const call = new AbortController();
    const { signal } = call;
    this.#current = call;
    callers.set(signal, { instance, closeSignal: this.#closed.signal });
    const timeOut = (): void => call.abort(new RaftError('TIMEOUT', `${timeoutText} within ${timeoutMs} ms`));
    // Process pending I/O before timing out: if the event loop was blocked, the response may already be
    // waiting in the socket.
    const cancelTimer = clock.setTimer(() => clock.afterMail(timeOut), timeoutMs);
    try {
      return await abortable(signal, () => run({ signal, timeoutMs }));
    } finally {
      cancelTimer();
      this.#current = null;
    }
  }
}
