// Runs the shipped alert rules on a live stack and a standby that have different schedules.
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { Registry } from 'prom-client';
import { startJobs } from 'raftbeat/jobs';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';
import { Collector } from './collector.ts';
import { Scrapes } from './scrapes.ts';

const OFTEN = '*/5 * * * *';
const RARELY = '0 0 1 6 *';
const ignore = (): void => {};

type Crons = Record<string, string>;

/** Starts one replica of each color. Blue is live at first. */
async function startStacks(blue: Crons, green: Crons, job: () => unknown = ignore) {
  const world = new World();
  const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
  let live = 'blue';
  const replicas = [];
  for (const [label, crons] of Object.entries({ blue, green })) {
    const options = { label, clock: world.host(), leaderTimeoutMs: 30_000, stopOnSignals: false };
    const jobs = await startJobs({ ...options, record: lease, mayLead: () => label === live });
    replicas.push(jobs.on('error', ignore).on('warning', ignore));
    for (const [name, cron] of Object.entries(crons))
      jobs.schedule({ name, cron, timeZone: 'UTC', record }, job);
  }
  const [registry, collector] = [new Registry(), new Collector()];
  exportToPrometheus(replicas, registry);
  exportToOpenTelemetry(replicas, new MeterProvider({ readers: [collector] }).getMeter('service'));
  const targets = [registry, collector].map((exporter) => ({ exporter, scrapes: new Scrapes(60) }));
  return {
    exporters: [registry, collector],
    async runOn(color: string, minutes: number): Promise<void> {
      live = color;
      for (let minute = 0; minute < minutes; minute++) {
        await world.advance(60_000);
        for (const { exporter, scrapes } of targets) await scrapes.add(exporter);
      }
    },
    async expectAlerts(...labels: string[]): Promise<void> {
      for (const { scrapes } of targets) await scrapes.expectAlerts(labels);
    },
  };
}

describe.skipIf(!(await isInstalled('promtool', 'prometheus')))('under both exporters, a standby', () => {
  test('is visible, and fires no alert for a new schedule or another expression', async () => {
    const stacks = await startStacks({ sync: RARELY }, { sync: OFTEN, added: OFTEN });
    for (const [live, idle] of [
      ['blue', 'green'],
      ['green', 'blue'],
    ] as const) {
      await stacks.runOn(live, 30);
      for (const exporter of stacks.exporters)
        expect((await exporter.metrics()).match(/^raftbeat_standby.* 1$/gm)).toEqual([
          `raftbeat_standby{ip="${idle}"} 1`,
        ]);
    }
    await stacks.expectAlerts();
  });

  test('fires only ScheduleMissing for a schedule that the live stack has dropped', async () => {
    const stacks = await startStacks({ old: OFTEN }, {});
    await stacks.runOn('blue', 10);
    await stacks.runOn('green', 140);
    await stacks.expectAlerts('alertname="ScheduleMissing",schedule="old"');
  });

  test('does not hide a stuck schedule behind its own later due time', async () => {
    const stacks = await startStacks({ sync: OFTEN }, { sync: RARELY }, () => new Promise(ignore));
    await stacks.runOn('blue', 35);
    await stacks.expectAlerts('alertname="ScheduleOverdue",schedule="sync"');
  });

  test("does not turn the live stack's lost run into JobFailed", async () => {
    const stacks = await startStacks({ sync: OFTEN }, { sync: OFTEN }, fail);
    await stacks.runOn('blue', 12);
    await stacks.expectAlerts('alertname="ScheduleLostRun",schedule="sync"');
  });

  test('does not hide that no stack is live', async () => {
    const stacks = await startStacks({ sync: OFTEN }, { sync: OFTEN });
    await stacks.runOn('blue', 10);
    await stacks.runOn('neither', 30);
    await stacks.expectAlerts('alertname="NoLeader"', 'alertname="ScheduleMissing",schedule="sync"');
  });
});
