// Runs the shipped alert rules on weeks of schedules with different periods, as both exporters report them.
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { Registry } from 'prom-client';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { Replica } from 'raftbeat/replicas';
import {
  cancelRun,
  controlSchedule,
  type ScheduleContext,
  type ScheduleOptions,
  schedule,
} from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { fail, untilAborted } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';
import { Collector } from './collector.ts';
import { Scrapes } from './scrapes.ts';

const HOUR = 3_600_000;
const ignore = (): void => {};
const hang = () => new Promise(ignore);

/** A service with one replica, which is scraped once an hour. */
class Service {
  readonly world = new World();
  readonly clock = this.world.host();
  readonly #lease = new MemoryRecord();
  readonly #record = new MemoryRecord();
  readonly #scrapes = [new Scrapes(3_600), new Scrapes(3_600)];
  #exporters: Pick<Registry, 'metrics'>[] = [];
  raft = this.#start();

  #start(): Replica {
    // The long timeout makes the weeks pass quickly.
    const raft = new Replica({
      record: this.#lease,
      label: 'a',
      clock: this.clock,
      leaderTimeoutMs: HOUR / 2,
    });
    const [registry, collector] = [new Registry(), new Collector()];
    exportToPrometheus(raft, registry);
    exportToOpenTelemetry(raft, new MeterProvider({ readers: [collector] }).getMeter('service'));
    this.#exporters = [registry, collector];
    void raft.on('error', ignore).on('warning', ignore).start();
    return raft;
  }

  async deploy(): Promise<void> {
    await this.world.settle(this.raft.stop(), HOUR);
    this.raft = this.#start();
  }

  schedule(
    name: string,
    cron: string,
    job: (context: ScheduleContext) => unknown = ignore,
    options: Partial<ScheduleOptions> = {},
  ): void {
    void schedule(this.raft, { name, cron, timeZone: 'UTC', record: this.#record, ...options }, job);
  }

  async run(hours: number): Promise<void> {
    for (let hour = 0; hour < hours; hour++) {
      await this.world.advance(HOUR - (this.world.now % HOUR));
      for (const [at, scrapes] of this.#scrapes.entries()) await scrapes.add(this.#exporters[at]!);
    }
  }

  async cancel(name: string): Promise<void> {
    const { lastRun } = this.raft.metrics().schedules!.find((each) => each.name === name)!;
    await this.world.settle(cancelRun(this.raft, name, new Date(lastRun!.scheduledAtMs)), HOUR);
  }

  /** @param expected the schedules for which each alert has fired. An alert about the instance has the name '' */
  async expectAlerts(expected: Record<string, readonly string[]>): Promise<void> {
    const labels = Object.entries(expected).flatMap(([alert, names]) =>
      names.map((name) => `alertname="${alert}"${name && `,schedule="${name}"`}`),
    );
    for (const scrapes of this.#scrapes) await scrapes.expectAlerts(labels, '40d');
  }
}

describe.skipIf(!(await isInstalled('promtool', 'prometheus')))(
  'under both exporters, the alert rules',
  () => {
    test('stay silent for five healthy weeks with deploys and a pause', async () => {
      const service = new Service();
      let attempts = 0;
      // Its first attempt fails at once, and every other week it has nothing to do.
      const slow = () =>
        ++attempts === 1
          ? fail()
          : attempts % 2 === 0 && new Promise<void>((done) => service.clock.setTimer(done, 9 * HOUR));
      const succeeded = new Set<string>();
      const crons = {
        frequent: '*/15 * * * *',
        daily: '0 3 * * *',
        weekly: '0 3 * * 4',
        monthly: '0 3 1 * *',
      };
      const control = async (action: 'pause' | 'resume') => {
        for (const name of ['frequent', 'daily', 'weekly'])
          await service.world.settle(controlSchedule(service.raft, name)[action](), HOUR);
      };
      await service.run(1);
      for (let week = 0; week < 5; week++) {
        await service.deploy();
        for (const [name, cron] of Object.entries(crons))
          service.schedule(name, cron, () => succeeded.add(name));
        service.schedule('slow', '0 3 * * 6', slow);
        await service.run(24);
        if (week === 1) await control('pause');
        if (week === 2) await control('resume');
        await service.run(6 * 24);
      }
      expect(succeeded.size).toBe(4);
      await service.expectAlerts({});
    });

    test.each([
      ['only as undone work', untilAborted, {}],
      ['as hung too, if its job ignores the signal', hang, { JobHung: [''] }],
    ])('report a canceled run %s', async (_, job, alerts) => {
      const service = new Service();
      await service.run(1);
      service.schedule('mail', '0 3 * * 3', job);
      await service.run(4);
      await service.cancel('mail');
      await service.run(4 * 24);
      await service.expectAlerts({ ScheduleNotSucceeding: ['mail'], ...alerts });
    });

    test('fire for each kind of failure, and only report a removed schedule as missing', async () => {
      const service = new Service();
      const removal = new AbortController();
      let isBroken = false;
      await service.run(1);
      service.schedule('removed', '0 3 * * *', ignore, { signal: removal.signal });
      service.schedule('fails', '0 3 * * 4', () => isBroken && fail());
      service.schedule('hangs', '0 3 * * 4', () => isBroken && hang());
      service.schedule('hangs daily', '0 3 * * *', () => isBroken && hang());
      service.schedule('never succeeds', '0 3 20 * *', hang);
      await service.run(7 * 24);
      isBroken = true;
      removal.abort();
      await service.run(7 * 24);
      await service.expectAlerts({
        ScheduleNotSucceeding: ['fails', 'hangs', 'hangs daily', 'never succeeds'],
        ScheduleLostRun: ['fails'],
        ScheduleOverdue: ['hangs daily'],
        ScheduleMissing: ['removed'],
      });
    });
  },
);
