// Runs the shipped alert rules on web and worker replicas, of which only the workers have a job.
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { Registry } from 'prom-client';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { Replica, type ReplicaOptions } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { World } from '../../support/virtual/time.ts';
import { Collector } from './collector.ts';
import { Scrapes } from './scrapes.ts';

const hasPromtool = await isInstalled('promtool', 'prometheus');

const EXPORTERS = {
  Prometheus(replica: Replica) {
    const registry = new Registry();
    exportToPrometheus(replica, registry);
    return registry;
  },
  OpenTelemetry(replica: Replica) {
    const collector = new Collector();
    exportToOpenTelemetry(replica, new MeterProvider({ readers: [collector] }).getMeter('service'));
    return collector;
  },
};

describe.skipIf(!hasPromtool).each(Object.entries(EXPORTERS))('with %s,', (_, exporterOf) => {
  function newService() {
    const [world, record, scrapes] = [new World(), new MemoryRecord(), new Scrapes(60)];
    const exporters = new Map<Replica, Pick<Registry, 'metrics'>>();
    const start = (label: string, options: Partial<ReplicaOptions> = {}) => {
      const replica = new Replica({
        label,
        record,
        clock: world.host(),
        leaderTimeoutMs: 30_000,
        ...options,
      });
      exporters.set(replica, exporterOf(replica.on('warning', () => {})));
      void replica.start();
      if (label.startsWith('worker')) void replica.whileLeader(() => {});
      return replica;
    };
    const exit = (replica: Replica): void => {
      exporters.delete(replica);
      void replica.stop();
    };
    const run = async (minutes: number): Promise<void> => {
      for (let minute = 0; minute < minutes; minute++) {
        await world.advance(60_000);
        await scrapes.add(...exporters.values());
      }
    };
    return { start, exit, run, scrapes, exporters };
  }

  test.each([
    ['JobMissing', 1],
    ['NoLeader', 0],
  ])('only %s fires if every worker is down, and the web process has priority %d', async (name, priority) => {
    const { start, exit, run, scrapes } = newService();
    const worker = start('worker');
    start('web', { priority });
    await run(5);
    exit(worker);
    await run(15);
    await scrapes.expectAlerts([`alertname="${name}"`]);
  });

  test('a deploy that leaves no worker for five minutes fires nothing', async () => {
    const { start, exit, run, scrapes } = newService();
    const worker = start('worker-1');
    start('web');
    await run(5);
    exit(worker);
    await run(5);
    start('worker-2');
    await run(15);
    await scrapes.expectAlerts([]);
  });

  test('a service without jobs fires nothing, even if its standby has one', async () => {
    const { start, run, scrapes } = newService();
    start('web');
    start('worker', { mayLead: () => false });
    await run(20);
    await scrapes.expectAlerts([]);
  });

  test("a standby's job does not hide that the live stack has none", async () => {
    const { start, exit, run, scrapes } = newService();
    const worker = start('worker-blue');
    start('web');
    start('worker-green', { mayLead: () => false });
    await run(5);
    exit(worker);
    await run(15);
    await scrapes.expectAlerts(['alertname="JobMissing"']);
  });

  test('the gauge does not count a job that has failed with retry: false', async () => {
    const { start, run, exporters } = newService();
    const worker = start('worker');
    void worker.whileLeader(() => {});
    worker.whileLeader(() => Promise.reject(new Error('broken')), { retry: false }).catch(() => {});
    await run(2);
    expect(worker.metrics().jobs).toHaveLength(3);
    expect(await exporters.get(worker)?.metrics()).toMatch(/^raftbeat_jobs\{ip="worker"\} 2$/m);
  });
});
