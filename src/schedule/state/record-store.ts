import { RaftError } from '../../core/errors.ts';
import type { SharedRecord } from '../../replicas/record.ts';
import { RecordClient } from '../../replicas/record-client.ts';
import type { Clock } from '../../runtime/clock.ts';
import { errorField } from '../../runtime/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import {
  bareOf,
  type Document,
  decodeDocument,
  encodeDocument,
  fallbackDocument,
} from './record-document.ts';
import type { State } from './state.ts';
import type { StateStore } from './store.ts';
import { WriteVolume } from './write-volume.ts';

const CALL_TIMEOUT_MS = 10_000;
const MIN_CALL_TIMEOUT_MS = 1_000;
/** A run lease must outlast several calls that hang, for example while the job has filled the pool. */
const CALLS_PER_RUN_LEASE = 6;

/**
 * A warning is emitted if one shared record stores more schedules than this. Each write replaces the whole
 * record, which is about 250 kB at this size.
 */
const MAX_SCHEDULES = 500;

/**
 * A shared record of up to this many characters is polled at the base interval. A larger record is polled
 * proportionally less often.
 */
const POLL_SIZE = 100_000;
const MIN_POLL_MS = 1_000;
const MAX_POLL_MS = 60_000;

/** An open `StateStore`. */
interface User {
  readonly name: string;
  readonly runLeaseMs: number;
  listener?: (value: unknown) => void;
}

interface StateUpdate {
  readonly name: string;
  readonly expected: unknown;
  readonly state: State | undefined;
}

interface Batch {
  readonly writes: StateUpdate[];
  /** Resolves with the writes that took effect. */
  readonly done: Promise<ReadonlySet<StateUpdate>>;
}

/**
 * Stores the states of all schedules that share a record as one JSON document. Only one read or write of the
 * record runs at a time, and concurrent requests are batched. All the schedules together therefore use at
 * most one pooled connection.
 */
export class RecordStore {
  readonly #record: SharedRecord;
  readonly #client: RecordClient;
  readonly #clock: Clock;
  readonly #pollMs: number;
  readonly #warn: (warning: RaftWarning) => void;
  readonly #volume: WriteVolume;
  readonly #users = new Set<User>();
  #text: string | null = null;
  #states: ReadonlyMap<string, unknown> = new Map();
  /** Why `#states` may be outdated, or null if the last read succeeded. */
  #readFailure: { readonly cause: unknown } | null = { cause: new Error('the record has not responded yet') };
  #tail: Promise<unknown> = Promise.resolve();
  #queuedRead: Promise<void> | null = null;
  #queuedWrites: Batch | null = null;
  /** The next `LARGE_RECORD` warning is emitted when the number of schedules exceeds this limit. */
  #limit = MAX_SCHEDULES;
  #wasSwapRejected = false;
  #cancelPoll: () => void = () => {};
  #hasWarnedOfResult = false;

  constructor(
    record: SharedRecord,
    clock: Clock,
    pollMs: number,
    warn: (warning: RaftWarning) => void,
    instance: string,
  ) {
    this.#record = record;
    const onNonBoolean = (result: unknown): void => this.#warnOfResult(result);
    this.#client = new RecordClient(record, {
      clock,
      timeoutMs: () => this.#callTimeoutMs(),
      timeoutText: 'the record did not respond',
      instance,
      onNonBoolean,
    });
    this.#clock = clock;
    this.#pollMs = Math.max(pollMs, MIN_POLL_MS);
    this.#warn = warn;
    this.#volume = new WriteVolume(warn);
  }

  open(name: string, runLeaseMs: number = Infinity): StateStore {
    const user: User = { name, runLeaseMs };
    this.#users.add(user);
    this.#client.reopen();
    if (this.#users.size === 1) this.#poll();
    let expected: unknown;
    return {
      watch: (listener) => {
        user.listener = listener;
        if (this.#states.has(name)) listener(this.#states.get(name));
      },
      read: async () => {
        await this.#read();
        expected = this.#states.get(name);
        return expected;
      },
      peek: () => {
        if (this.#readFailure !== null) throw this.#readFailure.cause;
        return this.#states.get(name);
      },
      write: async (state) => {
        await this.#write({ name, expected, state });
        expected = state;
      },
      close: () => {
        if (!this.#users.delete(user) || this.#users.size > 0) return;
        this.#cancelPoll();
        this.#client.close(new RaftError('NOT_RUNNING', 'all schedules that use this record have stopped'));
      },
    };
  }

  get #maxBytes(): number {
    // Test with `in` first, because a proxy of a record may treat every property as a method.
    const { maxBytes = Infinity } = 'maxBytes' in this.#record ? this.#record : {};
    return maxBytes;
  }

  /** Calls run one at a time, so the shortest run lease limits the calls of all schedules. */
  #callTimeoutMs(): number {
    let ms = CALL_TIMEOUT_MS;
    for (const { runLeaseMs } of this.#users) ms = Math.min(ms, runLeaseMs / CALLS_PER_RUN_LEASE);
    return Math.max(MIN_CALL_TIMEOUT_MS, Math.ceil(ms));
  }

  /**
   * Reads the shared record periodically, so that the leader sees an operator's requests and followers see
   * the status. A failed read emits nothing, because the leader reports outages when it next writes.
   */
  #poll(): void {
    const intervalMs = this.#pollMs * Math.max(1, (this.#text?.length ?? 0) / POLL_SIZE);
    this.#cancelPoll = this.#clock.setTimer(() => this.#poll(), Math.min(intervalMs, MAX_POLL_MS));
    this.#read().catch(() => {});
  }

  #read(): Promise<void> {
    this.#queuedRead ??= this.#enqueue(() => {
      this.#queuedRead = null;
      return this.#load();
    });
    return this.#queuedRead;
  }

  async #write(write: StateUpdate): Promise<void> {
    const writes: StateUpdate[] = [];
    this.#queuedWrites ??= { writes, done: this.#enqueue(() => this.#flush(writes)) };
    this.#queuedWrites.writes.push(write);
    if (!(await this.#queuedWrites.done).has(write))
      throw new RaftError('CONFLICT', 'the record rejected the compare-and-swap');
  }

  async #flush(writes: readonly StateUpdate[]): Promise<ReadonlySet<StateUpdate>> {
    this.#queuedWrites = null;
    for (;;) {
      const valid = this.#validWrites(writes);
      if (valid.length === 0) return new Set();
      const states = new Map(this.#states);
      for (const { name, state } of valid) {
        if (state === undefined) states.delete(name);
        else states.set(name, state);
      }
      const before = this.#text;
      if (await this.#store(states)) {
        if (states.size > 1) this.#volume.add(this.#clock.now(), this.#text?.length ?? 0, valid);
        return new Set(valid);
      }
      // The swap failed, so reload the record and retry. The leader of another group may have updated its own
      // schedules in the same record, and such an update does not conflict with these writes.
      await this.#load();
      if (this.#text === before) return new Set();
    }
  }

  /** Swaps the record. If the history may have caused a rejection, tries again with less of it. */
  async #store(states: ReadonlyMap<string, unknown>): Promise<boolean> {
    const document = encodeDocument(states, this.#maxBytes);
    try {
      const isStored = await this.#swap(document);
      this.#wasSwapRejected = false;
      return isStored;
    } catch (cause) {
      const fallback = fallbackDocument(document, cause, this.#text ?? '', this.#wasSwapRejected);
      this.#wasSwapRejected = true;
      // A mismatch is not a conflict here, because the rejected swap may have taken effect.
      if (fallback === null || !(await this.#swapFallback(fallback))) throw cause;
      // The fallback may have succeeded only because an outage ended, so offer the full history once more.
      if (errorField(cause, 'code') !== 'TOO_LARGE' && (await this.#swap(document).catch(() => false)))
        this.#wasSwapRejected = false;
      return true;
    }
  }

  /** A record that limits both size and encoding reports only one of the two at a time. */
  async #swapFallback(fallback: Document): Promise<boolean> {
    try {
      return await this.#swap(fallback);
    } catch (cause) {
      const second = fallbackDocument(fallback, cause, this.#text ?? '', false);
      if (second === null) throw cause;
      return this.#swap(second);
    }
  }

  async #swap({ text, states }: Document): Promise<boolean> {
    const isStored = await this.#client.swap(this.#text, text);
    if (isStored) this.#update(text, states);
    return isStored;
  }

  /**
   * Returns the writes whose expected value is still current. If a batch has writes to the same schedule from
   * both the runner and a `ScheduleControl`, only the first write is valid.
   */
  #validWrites(writes: readonly StateUpdate[]): readonly StateUpdate[] {
    const valid = new Map<string, StateUpdate>();
    for (const write of writes)
      if (!valid.has(write.name) && isSameState(this.#states.get(write.name), write.expected))
        valid.set(write.name, write);
    return [...valid.values()];
  }

  async #load(): Promise<void> {
    try {
      const text = await this.#client.read();
      if (text !== this.#text) this.#update(text, text === null ? new Map() : decodeDocument(text));
      this.#readFailure = null;
    } catch (cause) {
      this.#readFailure = { cause };
      throw cause;
    }
  }

  #update(text: string | null, states: ReadonlyMap<string, unknown>): void {
    const before = this.#states;
    this.#text = text;
    this.#states = states;
    for (const { name, listener } of this.#users)
      if (!isSameValue(before.get(name), states.get(name))) listener?.(states.get(name));
    if (states.size <= this.#limit) return;
    this.#limit = 2 * states.size;
    this.#warn({
      code: 'LARGE_RECORD',
      message: `a record holds the state of ${states.size} schedules, and every run rewrites all of it (${text?.length} characters). Keep at most ${MAX_SCHEDULES} in one record: spread them over several, and remove unused ones with deleteState()`,
    });
  }

  /**
   * Runs `task` after the earlier tasks, at the end of a turn of the event loop. The delay lets schedules
   * that are due together share one call.
   */
  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#tail
      .then(() => new Promise<void>((resume) => this.#clock.afterMail(resume)))
      .then(task);
    this.#tail = result.catch(() => {});
    return result;
  }

  /** A row count works as well as a boolean, but an object is always truthy. */
  #warnOfResult(result: unknown): void {
    if (typeof result !== 'object' || result === null || this.#hasWarnedOfResult) return;
    this.#hasWarnedOfResult = true;
    this.#warn({
      code: 'RECORD_MISUSED',
      message:
        'record.swap() returned an object, which counts as stored even if nothing matched, so runs can repeat. Return a boolean, such as rowCount === 1',
    });
  }
}

function isSameValue(a: unknown, b: unknown): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b);
}

/** Ignores the details, which the write of any other schedule may have shortened. */
function isSameState(a: unknown, b: unknown): boolean {
  return a === b || isSameValue(bareOf(a), bareOf(b));
}
