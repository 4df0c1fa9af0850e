// Runs the shipped alert rules on what the exporter reports for a replica on virtual time.
import { Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { Replica } from 'raftbeat/replicas';
import { controlSchedule, type ScheduleContext, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';
import { Scrapes } from './scrapes.ts';

const ignore = (): void => {};

/** A service with one replica, which is scraped once a minute. */
class Service {
  readonly record = new MemoryRecord();
  readonly #lease = new MemoryRecord();
  readonly #world = new World();
  readonly #registry = new Registry();
  readonly #scrapes = new Scrapes(60);
  raft = this.#start('a');

  #start(label: string): Replica {
    const raft = new Replica({ record: this.#lease, label, clock: this.#world.host() });
    exportToPrometheus(raft, this.#registry);
    void raft.on('error', ignore).on('warning', ignore).start();
    return raft;
  }

  stop(): void {
    void this.raft.stop();
    this.#registry.clear();
  }

  deploy(): void {
    this.stop();
    this.raft = this.#start('b');
  }

  schedule(name: string, job: (context: ScheduleContext) => unknown = ignore): void {
    void schedule(this.raft, { name, cron: '*/3 * * * *', record: this.record }, job);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.host().setTimer(resolve, ms));
  }

  async run(minutes: number): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      await this.#world.advance(60_000);
      await this.#scrapes.add(this.#registry);
    }
  }

  /** Runs until the first schedule has given up on a run, and returns that run's time. */
  async runUntilLoss(): Promise<Date> {
    for (let minute = 0; minute < 90; minute++) {
      await this.run(1);
      const lastMs = this.raft.metrics().schedules?.[0]?.lostRuns?.lastMs;
      if (lastMs !== undefined) return new Date(lastMs);
    }
    throw new Error('no run was lost');
  }

  expectAlerts(labels: readonly string[], period?: string): Promise<void> {
    return this.#scrapes.expectAlerts(labels, period);
  }
}

describe.skipIf(!(await isInstalled('promtool', 'prometheus')))('the alert rules', () => {
  test('stay silent if retries succeed, even if every run needs one', async () => {
    const service = new Service();
    service.schedule('report', ({ attempt }) => attempt === 1 && fail());
    await service.run(2);
    void service.raft.whileLeader(vi.fn().mockImplementationOnce(fail));
    await service.run(200);
    expect(service.raft.metrics().errors.JOB_FAILED).toBeGreaterThan(7);
    await service.expectAlerts([]);
  });

  test.each([
    ['stay silent if the last attempt succeeds', 2, []],
    ['name a schedule only after its last attempt', 3, ['alertname="ScheduleLostRun",schedule="report"']],
  ])('%s, ten minutes after the second', async (_, failures, alerts) => {
    const service = new Service();
    let attempts = 0;
    const options = { name: 'report', cron: '@hourly', record: service.record };
    void schedule(service.raft, options, () => ++attempts <= failures && fail());
    while (attempts === 0) await service.run(1);
    await service.run(8);
    expect(attempts).toBe(2);
    await service.expectAlerts([]);
    await service.run(20);
    expect(attempts).toBe(3);
    await service.expectAlerts(alerts);
  });

  test('name the schedule that lost a run, until it succeeds', async () => {
    const service = new Service();
    let isBroken = true;
    service.schedule('report', () => isBroken && fail());
    service.schedule('healthy');
    await service.runUntilLoss();
    isBroken = false;
    await service.run(9);
    await service.expectAlerts(['alertname="ScheduleLostRun",schedule="report"']);
    await service.expectAlerts([], '1m');
  });

  test('name a schedule whose next run succeeds right after it lost one', async () => {
    const service = new Service();
    const options = { name: 'report', cron: '*/5 * * * *', retryDelaysMs: [60_000, 600_000] };
    let attempts = 0;
    void schedule(service.raft, { ...options, record: service.record }, async () => {
      await service.sleep(1_000);
      if (++attempts <= 3) await fail();
    });
    await service.run(20);
    await service.expectAlerts(['alertname="ScheduleLostRun",schedule="report"']);
    await service.expectAlerts([], '1m');
  });

  test('end as soon as a rerun makes up for the lost run', async () => {
    const service = new Service();
    let attempts = 0;
    const options = { name: 'report', cron: '@hourly', record: service.record };
    void schedule(service.raft, options, () => ++attempts <= 3 && fail());
    const scheduledAt = await service.runUntilLoss();
    void controlSchedule(service.raft, 'report').runNow({ scheduledAt });
    await service.run(2);
    await service.expectAlerts([], '1m');
  });

  test('name a schedule that a deploy no longer registers, but not a paused one', async () => {
    const service = new Service();
    for (const name of ['kept', 'paused', 'forgotten']) service.schedule(name);
    await service.run(1);
    service.deploy();
    for (const name of ['kept', 'paused']) service.schedule(name);
    await service.run(1);
    void controlSchedule(service.raft, 'paused').pause();
    await service.run(12);
    await service.expectAlerts(['alertname="ScheduleMissing",schedule="forgotten"']);
  });

  test('report only the missing leader if every instance is down', async () => {
    const service = new Service();
    service.schedule('report');
    await service.run(1);
    service.stop();
    await service.run(13);
    await service.expectAlerts(['alertname="NoLeader"']);
  });

  test('report a poller whose retries keep failing', async () => {
    const service = new Service();
    void service.raft.whileLeader(fail);
    await service.run(20);
    await service.expectAlerts(['alertname="JobKeepsFailing"'], '1m');
  });

  test.each([6, 60])('report a poller that always fails after %i minutes', async (minutes) => {
    const service = new Service();
    void service.raft.whileLeader(() => service.sleep(minutes * 60_000).then(fail));
    await service.run(minutes + 185);
    await service.expectAlerts(['alertname="JobFailsOften"'], '1m');
  });

  test('do not report a poller again an hour after it has recovered', async () => {
    const service = new Service();
    let isBroken = true;
    void service.raft.whileLeader(() => isBroken && fail());
    await service.run(120);
    isBroken = false;
    await service.run(80);
    await service.expectAlerts(['alertname="JobKeepsFailing"']);
  });

  test('report a run that is retried without end', async () => {
    const service = new Service();
    const options = { name: 'report', cron: '*/3 * * * *', maxAttempts: 1_000 };
    void schedule(service.raft, { ...options, record: service.record }, fail);
    await service.run(25);
    await service.expectAlerts(['alertname="ScheduleOverdue",schedule="report"']);
  });

  test('report a failed job beside a lost run', async () => {
    const service = new Service();
    void service.raft.whileLeader(fail, { retry: false }).catch(ignore);
    await service.run(1);
    service.schedule('report', fail);
    await service.run(4);
    await service.expectAlerts(
      ['alertname="JobFailed"', 'alertname="ScheduleLostRun",schedule="report"'],
      '1m',
    );
  });

  test("report the first failure to store a schedule's state", async () => {
    const service = new Service();
    service.schedule('report');
    await service.run(1);
    vi.spyOn(service.record, 'read').mockImplementation(fail);
    vi.spyOn(service.record, 'swap').mockImplementation(fail);
    await service.run(4);
    await service.expectAlerts(['alertname="MemberFailed",code="SCHEDULE_STATE_FAILED"']);
  });
});
