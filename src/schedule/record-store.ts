import { RaftError } from '../core/errors.js';
import { abortable } from '../replicas/abortable.js';
import type { RecordCallOptions, SharedRecord } from '../replicas/record.js';
import type { Clock } from '../runtime/clock.js';
import type { Calendar } from './calendar.js';
import { checkVersion, FORMAT_VERSION, type State, stableUntil } from './state.js';
import type { StateStore } from './store.js';

const CALL_TIMEOUT_MS = 10_000;
/** How often the record is read while no run is due, to notice changes made by other versions of the application. */
const IDLE_REFRESH_MS = 60_000;

interface Write {
  readonly name: string;
  readonly expected: unknown;
  readonly state: State;
}

interface Batch {
  readonly writes: Write[];
  /** Resolves with the writes that took effect. */
  readonly done: Promise<ReadonlySet<Write>>;
}

/**
 * The states of all schedules that share a record, as one JSON document. One call runs at a time, and concurrent requests are
 * batched, so any number of schedules occupies at most one pooled connection.
 */
export class RecordStore {
  readonly #record: SharedRecord;
  readonly #clock: Clock;
  readonly #pollMs: number;
  readonly #calendars = new Map<string, Calendar>();
  #text: string | null = null;
  #states: ReadonlyMap<string, unknown> = new Map();
  #tail: Promise<unknown> = Promise.resolve();
  #queuedRead: Promise<void> | null = null;
  #queuedWrites: Batch | null = null;
  /** The wall-clock interval in which `peek` needs no further read. */
  #fresh = { from: 0, until: 0 };
  #cancelPoll: () => void = () => {};
  #cancelCall: () => void = () => {};

  constructor(record: SharedRecord, clock: Clock, pollMs: number) {
    this.#record = record;
    this.#clock = clock;
    this.#pollMs = pollMs;
  }

  open(name: string, calendar: Calendar): StateStore {
    this.#calendars.set(name, calendar);
    this.#fresh.until = 0;
    this.#poll();
    let expected: unknown;
    return {
      location: "the schedule's entry in its record",
      peek: () => this.#states.get(name),
      read: async () => {
        await this.#read();
        expected = this.#states.get(name);
        return expected;
      },
      write: async (state) => {
        await this.#write({ name, expected, state });
        expected = state;
      },
      close: () => {
        this.#calendars.delete(name);
        if (this.#calendars.size > 0) return;
        this.#cancelPoll();
        this.#cancelCall();
      },
    };
  }

  /** Keeps the status current on followers. A failed read only leaves it stale: the leader reports outages. */
  #poll(): void {
    this.#cancelPoll();
    this.#cancelPoll = this.#clock.setTimer(() => this.#poll(), this.#pollMs);
    const now = this.#clock.wallNow();
    if (now < this.#fresh.from || now >= this.#fresh.until) this.#read().catch(() => {});
  }

  #read(): Promise<void> {
    this.#queuedRead ??= this.#enqueue(async () => {
      this.#queuedRead = null;
      await this.#load();
      const from = this.#clock.wallNow();
      let until = from + IDLE_REFRESH_MS;
      for (const [name, calendar] of this.#calendars)
        until = Math.min(until, stableUntil(calendar, this.#states.get(name)));
      this.#fresh = { from, until };
    });
    return this.#queuedRead;
  }

  async #write(write: Write): Promise<void> {
    const writes: Write[] = [];
    this.#queuedWrites ??= { writes, done: this.#enqueue(() => this.#flush(writes)) };
    this.#queuedWrites.writes.push(write);
    if (!(await this.#queuedWrites.done).has(write))
      throw new RaftError('CONFLICT', 'the record rejected the compare-and-swap');
  }

  async #flush(writes: readonly Write[]): Promise<ReadonlySet<Write>> {
    this.#queuedWrites = null;
    for (;;) {
      const valid = writes.filter(
        ({ name, expected }) => JSON.stringify(this.#states.get(name)) === JSON.stringify(expected),
      );
      if (valid.length === 0) return new Set();
      const states = new Map(this.#states);
      for (const { name, state } of valid) states.set(name, state);
      const before = this.#text;
      const text = JSON.stringify({ version: FORMAT_VERSION, schedules: Object.fromEntries(states) });
      if (await this.#call((options) => this.#record.swap(before, text, options))) {
        this.#text = text;
        this.#states = states;
        return new Set(valid);
      }
      // The leader of another group may have changed only its own schedules, which is not a conflict for these.
      await this.#load();
      if (this.#text === before) return new Set();
    }
  }

  async #load(): Promise<void> {
    const text = await this.#call((options) => this.#record.read(options));
    if (text === this.#text) return;
    this.#states = text === null ? new Map() : decodeDocument(text);
    this.#text = text;
  }

  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(task);
    this.#tail = result.catch(() => {});
    return result;
  }

  /** Bounds a call even if the record ignores its signal. */
  async #call<T>(call: (options: RecordCallOptions) => Promise<T>): Promise<T> {
    const closed = (): RaftError =>
      new RaftError('NOT_RUNNING', 'all schedules that use this record have stopped');
    if (this.#calendars.size === 0) throw closed();
    const controller = new AbortController();
    const { signal } = controller;
    this.#cancelCall = () => controller.abort(closed());
    const cancelTimeout = this.#clock.setTimer(() => {
      controller.abort(new RaftError('TIMEOUT', `the record did not respond within ${CALL_TIMEOUT_MS} ms`));
    }, CALL_TIMEOUT_MS);
    try {
      return await abortable(signal, () => call({ signal }));
    } finally {
      cancelTimeout();
      this.#cancelCall = () => {};
    }
  }
}

function decodeDocument(text: string): ReadonlyMap<string, unknown> {
  let cause: unknown;
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    cause = error;
  }
  checkVersion(document);
  const { version, schedules } = Object(document);
  if (version === FORMAT_VERSION && typeof schedules === 'object' && schedules !== null)
    return new Map(Object.entries(schedules));
  const message =
    "the record holds other data, such as a replica's lease; give schedules a record with a different name";
  throw new RaftError('STORE_MISMATCH', message, { cause });
}
