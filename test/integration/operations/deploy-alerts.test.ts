// Runs the shipped alert rules on three instances, through deploys and through the failures that resemble them.
import { Registry } from 'prom-client';
import { RaftHost } from 'raftbeat/host';
import { exportToPrometheus } from 'raftbeat/prometheus';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { type Instance, type Job, KINDS, type Kind, Service } from '../../support/schedules/service.ts';
import { Scrapes } from './scrapes.ts';

const SCRAPE_SECONDS = 15;

class Scraped {
  readonly scrapes = new Scrapes(SCRAPE_SECONDS);
  readonly service: Service;
  readonly #registries = new Map<Instance, Registry>();
  readonly #options: Partial<ScheduleOptions>;
  readonly #job: Job | undefined;

  constructor(
    kind: Kind,
    options: Partial<ScheduleOptions> = { cron: '* * * * *' },
    job?: Job,
    handoverMs = 5_000,
  ) {
    this.service = new Service(kind, { usesRecord: true, leaderTimeoutMs: 5_000, handoverMs });
    [this.#options, this.#job] = [options, job];
    for (const instance of this.service.instances) this.#attach(instance);
  }

  async run(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left -= SCRAPE_SECONDS) {
      await this.service.world.advance(SCRAPE_SECONDS * 1_000);
      await this.scrapes.add(...this.service.instances.map((each) => this.#registries.get(each) as Registry));
    }
  }

  async replace(instance: Instance, how: 'stop' | 'kill'): Promise<void> {
    let isDown = how === 'kill';
    if (!isDown)
      void instance.process.stop().then(() => {
        isDown = true;
      });
    while (!isDown) await this.run(SCRAPE_SECONDS);
    this.service.kill(instance);
    await this.run(SCRAPE_SECONDS);
    this.#attach(this.service.launch(instance.ip));
    await this.run(30);
  }

  #attach(instance: Instance): void {
    const registry = new Registry();
    exportToPrometheus(instance.process, registry);
    this.#registries.set(instance, registry);
    void instance.add(this.#options, this.#job);
  }
}

const leaderOf = ({ service }: Scraped) => service.leader;

describe.skipIf(!(await isInstalled('promtool', 'prometheus'))).each(KINDS)(
  'the alert rules for %s',
  (kind) => {
    test.each([60, 720])(
      'stay silent for a deploy that moves leadership three times, %d s after the start',
      async (seconds) => {
        const cluster = new Scraped(kind);
        await cluster.run(seconds);
        for (const _ of [1, 2, 3]) await cluster.replace(leaderOf(cluster), 'stop');
        await cluster.run(120);
        await cluster.scrapes.expectAlerts([]);
      },
    );

    test('report a fourth change of leader', async () => {
      const cluster = new Scraped(kind);
      await cluster.run(60);
      for (const _ of [1, 2, 3, 4]) {
        void leaderOf(cluster).raft.resign();
        await cluster.run(60);
      }
      await cluster.scrapes.expectAlerts(['alertname="LeaderChanges"']);
    });

    test('report that there is no leader', async () => {
      const cluster = new Scraped(kind, { cron: '@daily' });
      await cluster.run(60);
      for (const instance of cluster.service.instances) {
        cluster.service.network.isolate(instance.ip);
        instance.isDisconnected = true;
      }
      await cluster.run(120);
      await cluster.scrapes.expectAlerts(['alertname="NoLeader"'], '1m');
    });

    test('report leaders that keep crashing', async () => {
      const cluster = new Scraped(kind);
      await cluster.run(60);
      for (let count = 0; count < 8; count++) await cluster.replace(leaderOf(cluster), 'kill');
      await cluster.scrapes.expectAlerts(['alertname="LeaderChanges"']);
    });

    test('report only the absence of a peer while stop() waits for a leased run', async () => {
      const options = { cron: '15 * * * *' };
      const cluster = new Scraped(kind, options, (_, instance) => instance.work(300_000));
      await cluster.run(120);
      await cluster.replace(leaderOf(cluster), 'stop');
      await cluster.scrapes.expectAlerts(kind === 'replicas' ? [] : ['alertname="MemberSilent"']);
    });

    test("stay silent while stop() waits for all of NestJS's handoverMs", async () => {
      const options = { cron: '15 * * * *', runLeaseMs: 0 };
      const cluster = new Scraped(
        kind,
        options,
        ({ attempt }, instance) => instance.work(attempt === 1 ? 300_000 : 0),
        60_000,
      );
      await cluster.run(120);
      await cluster.replace(leaderOf(cluster), 'stop');
      await cluster.scrapes.expectAlerts([]);
    });

    test('report a process that stays up after stop() has resolved', async () => {
      const cluster = new Scraped(kind, { cron: '15 * * * *' }, (_, instance) => instance.work(60_000));
      await cluster.run(120);
      void leaderOf(cluster).process.stop();
      await cluster.run(180);
      await cluster.scrapes.expectAlerts([
        'alertname="MemberStopped"',
        ...(kind === 'replicas' ? [] : ['alertname="MemberSilent"']),
      ]);
    });

    test('report skipped runs although the next run succeeds at once, but not those of a pause', async () => {
      let slowMs = 0;
      const cluster = new Scraped(kind, { cron: '*/5 * * * * *' }, (_, instance) => instance.work(slowMs));
      await cluster.run(30);
      for (const action of ['pause', 'resume'] as const) {
        void leaderOf(cluster).control[action]();
        await cluster.run(60);
      }
      await cluster.scrapes.expectAlerts([]);
      slowMs = 22_000;
      await cluster.run(15);
      slowMs = 0;
      await cluster.run(480);
      const name = leaderOf(cluster).process instanceof RaftHost ? 'jobs/report' : 'report';
      await cluster.scrapes.expectAlerts([`alertname="ScheduleLostRun",schedule="${name}"`]);
      await cluster.scrapes.expectAlerts([], '1m');
    });
  },
);
