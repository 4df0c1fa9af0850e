import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { INITIAL, type Run, type State } from '../../../src/schedule/state/state.ts';
import { A } from '../constants.ts';
import { type Job, ScheduleCluster, wallMs } from './schedule-cluster.ts';

/** The state of a schedule that has run every ten seconds until virtual time 0. */
const ESTABLISHED: State = {
  ...INITIAL,
  cursorMs: wallMs(0),
  definitions: [{ id: '*/10 * * * * * UTC', firstSeenAtMs: wallMs(-100), replacedAtMs: null }],
};

/**
 * A `SharedRecord` that lets a test read the stored state of the `report` schedule, and change that state as
 * another process would.
 */
export class ScheduleRecord extends MemoryRecord {
  get state(): State {
    return JSON.parse(this.value ?? '').schedules[this.#name];
  }

  /** A group prefixes the names of its schedules. */
  get #name(): string {
    return this.value?.match(/"([^"]*report)":\{/)?.[1] ?? 'report';
  }

  /**
   * Applies `change` to the stored state. If the record is empty, `change` is applied to the state of a
   * schedule that has missed no runs.
   */
  edit(change: Partial<State> = {}): this {
    const report = {
      ...(this.value === null ? ESTABLISHED : this.state),
      writeId: crypto.randomUUID(),
      ...change,
    };
    this.value = JSON.stringify({ version: 1, schedules: { [this.#name]: report } });
    return this;
  }
}

/**
 * Builds the stored record of a run that is due at `seconds`, as if another process had made the first
 * attempt. By default, that attempt has succeeded.
 */
export function storedRun(seconds: number, change: Partial<Run> = {}): Run {
  const ms = wallMs(seconds);
  const times = { scheduledAtMs: ms, startedAtMs: ms, finishedAtMs: ms, retryAtMs: null };
  return { attemptId: 'other', attempt: 1, result: 'succeeded', ...times, ...change };
}

/**
 * Registers the `report` schedule on a single node that has not started yet. The schedule keeps its state in
 * a `SharedRecord`, which is polled on every whole second. On this node, `failoverMs` is five seconds.
 */
export function singleNode(options: Partial<ScheduleOptions> = {}, job?: Job, record = new ScheduleRecord()) {
  const cluster = new ScheduleCluster([A], { registry: false, handoverMs: 1_000 });
  return { cluster, record, done: cluster.add({ record, ...options }, job) };
}
