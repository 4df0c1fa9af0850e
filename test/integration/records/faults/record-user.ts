import { type DedicatedRecord, Replica, type SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import type { ExpectStatic } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../../support/patience.ts';
import { FaultyProxy } from '../../replicas/proxy.ts';
import { createReleasedLease, RELEASED } from '../create.ts';
import { connect, type Records } from '../open.ts';

export type Use = 'lease' | 'schedules';

export interface UserOptions {
  /** The record's name. By default it is a new one. */
  readonly name?: string;
  readonly leaderTimeoutMs?: number;
  readonly priority?: number;
  readonly runLeaseMs?: number;
  readonly loginMs?: number;
}

type Calls = Pick<SharedRecord, 'read' | 'swap'>;

/**
 * An instance of a service that reaches one record through its own proxy. The record holds either its lease or
 * a schedule that is due every second. In the second case the lease is in memory, so only the schedule is tested.
 */
export class RecordUser implements AsyncDisposable {
  readonly use: Use;
  readonly name: string;
  readonly proxy: FaultyProxy;
  readonly replica: Replica;
  /** The warnings and errors, as `CODE: message`. */
  readonly problems: string[] = [];
  /** The values of the swaps that rejected. */
  readonly rejected: string[] = [];
  failedCalls = 0;
  /** Called just before the next swap. */
  beforeSwap: (() => void) | null = null;
  readonly #expect: ExpectStatic;
  readonly #records: Records;
  readonly #runs: number[] = [];
  #swaps = 0;
  #leaderships = 0;

  static async start(
    expect: ExpectStatic,
    use: Use,
    url: string,
    options: UserOptions = {},
  ): Promise<RecordUser> {
    const proxied = new URL(url);
    const proxy = await FaultyProxy.start(Number(proxied.port));
    proxy.loginMs = options.loginMs ?? 0;
    proxied.port = String(proxy.port);
    const { name = crypto.randomUUID() } = options;
    if (use === 'lease') await createReleasedLease(url, name);
    const user = new RecordUser(expect, use, name, proxy, connect(proxied.href), options);
    await user.replica.start();
    return user;
  }

  private constructor(
    expect: ExpectStatic,
    use: Use,
    name: string,
    proxy: FaultyProxy,
    records: Records,
    { leaderTimeoutMs = STEADY_TIMEOUT_MS, priority, runLeaseMs }: UserOptions,
  ) {
    [this.#expect, this.use, this.name, this.proxy, this.#records] = [expect, use, name, proxy, records];
    const record = this.#watched(records.open(name));
    const lease = use === 'lease' ? record : Object.assign(new MemoryRecord(), { value: RELEASED });
    this.replica = new Replica({ record: lease, label: crypto.randomUUID(), leaderTimeoutMs, priority });
    for (const event of ['warning', 'error'] as const)
      this.replica.on(event, ({ code, message }: { code: string; message: string }) =>
        this.problems.push(`${code}: ${message}`),
      );
    this.replica.on('makeLeader', () => this.#leaderships++);
    if (use === 'lease') return;
    const options = { name: 'report', cron: '* * * * * *', catchUp: 1_000, record, runLeaseMs };
    void schedule(this.replica, options, ({ scheduledAt }) => this.#runs.push(scheduledAt.getTime()));
  }

  /** Waits until this instance leads and renews its lease, or runs its schedule on time. */
  async works(): Promise<void> {
    const [swaps, sinceMs] = [this.#swaps, Date.now()];
    const isWorking = () =>
      this.#swaps > swaps &&
      (this.use === 'lease' ? this.replica.isLeader() : Number(this.#runs.at(-1)) > sinceMs);
    await this.#expect.poll(() => isWorking() || this.problems, { message: this.use }).toBe(true);
  }

  /** Waits until the application has been told of a problem. */
  async reports(pattern: RegExp): Promise<void> {
    await this.#expect.poll(() => this.problems.join('\n'), { message: this.use }).toMatch(pattern);
  }

  /** Asserts that no run was lost, and that none was repeated unless `mayRepeat` is set. */
  expectEveryRun({ mayRepeat = false } = {}): void {
    const runs = mayRepeat ? [...new Set(this.#runs)] : this.#runs;
    this.#expect(runs, this.problems.join('\n')).toEqual(runs.map((_, at) => runs[0]! + 1_000 * at));
  }

  /** Asserts that the first leadership still lasts, and that every run happened once. */
  expectUndisturbed(): void {
    if (this.use === 'lease') this.#expect(this.#leaderships, this.problems.join('\n')).toBe(1);
    this.expectEveryRun();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.replica.stop();
    await this.#records.close();
    this.proxy[Symbol.dispose]();
  }

  #watched(record: SharedRecord): SharedRecord {
    if (record.dedicated === undefined) return this.#counted(record);
    return {
      ...this.#counted(record),
      dedicated: (warn) => {
        const dedicated = record.dedicated?.(warn) as DedicatedRecord;
        return { ...this.#counted(dedicated), close: () => dedicated.close() };
      },
    };
  }

  #counted(record: Calls): Calls {
    const fail = (error: unknown): never => {
      this.failedCalls++;
      throw error;
    };
    return {
      read: (options) => record.read(options).catch(fail),
      swap: async (expected, next, options) => {
        this.beforeSwap?.();
        this.beforeSwap = null;
        const isStored = await record.swap(expected, next, options).catch((error) => {
          this.rejected.push(next);
          return fail(error);
        });
        if (isStored) this.#swaps++;
        return isStored;
      },
    };
  }
}
