// Replicas start on the values that earlier releases stored in a record.
import { dashboard } from 'raftbeat/dashboard';
import { Replica } from 'raftbeat/replicas';
import { type ScheduleOptions, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { fixturesOf, readFixture } from '../../support/stored-fixtures.ts';
import { World } from '../../support/virtual/time.ts';

function recordWith(value: string): MemoryRecord {
  return Object.assign(new MemoryRecord(), { value });
}

const LEASES = fixturesOf('lease').flatMap((fixture) =>
  Object.entries(readFixture<Record<string, string>>(fixture)).map(([state, value]) => [
    state,
    fixture,
    value,
  ]),
);

test.each(LEASES)('a replica respects the %s lease of %s', async (_name, _fixture, value = '') => {
  const { state, term, timeoutMs } = JSON.parse(value);
  const world = new World();
  // The clock is behind the stored term and the timeout is shorter, so both can only come from the record.
  const raft = new Replica({
    record: recordWith(value),
    clock: world.host(),
    leaderTimeoutMs: timeoutMs / 3,
  });
  const { fencingToken } = await world.settle(raft.on('warning', () => {}).elect(), 3 * timeoutMs);
  expect(world.now >= timeoutMs).toBe(state !== 'released');
  expect(fencingToken).toBeGreaterThan(term);
  await world.settle(raft.stop(), timeoutMs);
});

interface Schedules {
  readonly value: string;
  /** Each schedule runs every minute, and was stored 7 s after this run. */
  readonly dueMs: number;
  readonly options: readonly ScheduleOptions[];
  readonly statuses: readonly { readonly name: string }[];
}

const UNFINISHED = ['running', 'retrying', 'leased'];

test.each(fixturesOf('schedules'))('schedules resume from %s', async (fixture) => {
  const { value, dueMs, options, statuses } = readFixture<Schedules>(fixture);
  const stored: Record<string, { readonly recent?: readonly Record<string, unknown>[] }> =
    JSON.parse(value).schedules;
  const world = new World();
  const clock = world.host();
  clock.stepWall(dueMs + 10_000 - clock.wallNow());
  const raft = new Replica({ record: new MemoryRecord(), clock, leaderTimeoutMs: 1_000 });
  const errors: Error[] = [];
  raft.on('warning', () => {}).on('error', (error) => errors.push(error));
  const record = recordWith(value);
  const runs: Record<string, string[]> = {};
  void raft.start();
  for (const each of options) {
    const own: string[] = [];
    runs[each.name] = own;
    void schedule(raft, { runLeaseMs: 5_000, ...each, record }, ({ scheduledAt, attempt }) =>
      own.push(`${scheduledAt.getTime() - dueMs}#${attempt}`),
    );
  }

  await world.advance(30_000);
  const shown = JSON.parse(JSON.stringify(raft.metrics().schedules));
  for (const status of statuses.filter(({ name }) => !UNFINISHED.includes(name)))
    expect(shown.find(({ name }: { name: string }) => name === status.name)).toMatchObject(status);

  await world.advance(30_000);
  const reply = dashboard(raft, { authorize: () => true }).fetch(new Request('http://app/?json'));
  const { schedules } = (await (await world.settle(reply, 1_000)).json()) as {
    readonly schedules: readonly { readonly name: string; readonly attempts: readonly unknown[] }[];
  };
  expect(schedules).toHaveLength(options.length);
  for (const { name, attempts } of schedules) {
    const retries = UNFINISHED.includes(name) ? ['0#2'] : [];
    expect(runs[name], name).toEqual(name === 'paused' ? [] : [...retries, '60000#1']);
    const history = (stored[name]?.recent ?? []).map(({ result, finishedAtMs, error, ...entry }) => ({
      ...entry,
      ...(result === 'running' ? { result: 'interrupted' } : { result, finishedAtMs }),
      // Some releases stored this error with color codes.
      ...(result === 'failed' && { error: '账单 "7" failed\nin line 2' }),
    }));
    expect(attempts.slice(0, history.length), name).toMatchObject(history);
  }
  expect(errors).toEqual([]);
  await world.settle(raft.stop(), 5_000);
});
