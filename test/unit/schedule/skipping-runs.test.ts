// The manual advises returning early from the job to skip a holiday.
import { startJobs } from 'raftbeat/jobs';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { World } from '../../support/virtual/time.ts';

const HOUR_MS = 3_600_000;

test("a job that returns early on a holiday of its time zone skips that day's run without an alarm", async () => {
  const world = new World();
  const clock = world.host();
  clock.stepWall(Date.parse('2027-12-23T12:00:00Z') - clock.wallNow());
  const options = { record: new MemoryRecord(), clock, leaderTimeoutMs: HOUR_MS, stopOnSignals: false };
  const jobs = await world.settle(startJobs(options), HOUR_MS);
  const problems: string[] = [];
  for (const event of ['warning', 'error'] as const) jobs.on(event, ({ code }) => problems.push(code));
  const timeZone = 'Europe/Berlin';
  const holidays = new Set(['2027-12-25']);
  const sent: string[] = [];
  jobs.schedule({ name: 'report', cron: '30 0 * * *', timeZone }, ({ scheduledAt }) => {
    if (holidays.has(scheduledAt.toLocaleDateString('sv', { timeZone }))) return;
    sent.push(scheduledAt.toISOString());
  });
  await world.advance(72 * HOUR_MS);
  // In UTC, each run is due on the day before.
  expect(sent).toEqual(['2027-12-23T23:30:00.000Z', '2027-12-25T23:30:00.000Z']);
  expect(problems).toEqual([]);
  expect(jobs.metrics().health.ok).toBe(true);
  await world.settle(jobs.stop(), HOUR_MS);
});
