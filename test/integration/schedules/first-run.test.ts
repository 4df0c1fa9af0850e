import * as currentDashboard from 'raftbeat/dashboard';
import * as currentJobs from 'raftbeat/jobs';
import * as currentReplicas from 'raftbeat/replicas';
import { expect, onTestFinished, test } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { Previous } from '../../support/previous-release.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { connect } from '../records/open.ts';

const MONDAY = Date.parse('2027-01-04T09:00:00Z');
const NEXT_MONDAY = MONDAY + 7 * 86_400_000;

/** Skips the days between runs. */
class SteppedClock extends PatientClock {
  #offsetMs = 0;

  override wallNow(): number {
    return super.wallNow() + this.#offsetMs;
  }

  stepTo(ms: number): void {
    this.#offsetMs = ms - super.wallNow();
  }
}

test.runIf(await hasPostgres())(
  'on PostgreSQL, three instances make one run at startup, and a rollback repeats no run',
  async () => {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    using previous = new Previous();
    const current = { ...currentDashboard, ...currentJobs, ...currentReplicas };
    const released = {
      ...(await previous.import<typeof currentDashboard>('./dashboard')),
      ...(await previous.import<typeof currentJobs>('./jobs')),
      ...(await previous.import<typeof currentReplicas>('./replicas')),
    };
    const clock = new SteppedClock(MONDAY - 3_600_000);
    const runs: number[] = [];
    const problems: string[] = [];
    const instances = new Map<currentJobs.Jobs, currentDashboard.Dashboard>();

    async function start(version: typeof current, options: Omit<currentJobs.ScheduleOptions, 'name'>) {
      const records = connect(postgres.url, version);
      const jobs = await version.startJobs({
        record: records.open('billing'),
        label: crypto.randomUUID(),
        leaderTimeoutMs: STEADY_TIMEOUT_MS,
        stopOnSignals: false,
        clock,
      });
      onTestFinished(() => clock.during(jobs.stop()).finally(records.close));
      for (const event of ['warning', 'error'] as const)
        jobs.on(event, ({ code, message }) => problems.push(`${code}: ${message}`));
      jobs.schedule({ name: 'report', ...options }, ({ scheduledAt }) => runs.push(scheduledAt.getTime()));
      instances.set(jobs, version.dashboard(jobs, { authorize: () => true }));
      return jobs;
    }
    const startThree = (...args: Parameters<typeof start>) =>
      clock.during(Promise.all([1, 2, 3].map(() => start(...args))));
    async function stop(jobs: currentJobs.Jobs): Promise<void> {
      instances.delete(jobs);
      await clock.during(jobs.stop());
    }
    async function successesOn({ fetch }: currentDashboard.Dashboard) {
      const response = await clock.during(fetch(new Request('http://app/?json')));
      const [report] = ((await response.json()) as currentDashboard.JobsReport).schedules;
      return report?.attempts.flatMap(({ result, scheduledAtMs: ms }) => (result === 'succeeded' ? ms : []));
    }
    /** Waits until every instance has read `count` results, and a leader has had time to start a further run. */
    async function expectRuns(count: number): Promise<void> {
      const hasRead = (jobs: currentJobs.Jobs): boolean => {
        const lastRun = jobs.metrics().schedules?.[0]?.lastRun;
        return lastRun?.result === 'succeeded' && lastRun.scheduledAtMs >= (runs[count - 1] ?? Infinity);
      };
      await clock.until(() => [...instances.keys()].some((jobs) => jobs.isLeader()));
      const until = clock.now() + 1_000;
      await clock.until(() => clock.now() > until && [...instances.keys()].every(hasRead));
      expect(runs).toHaveLength(count);
      for (const page of instances.values()) expect(await successesOn(page)).toEqual(runs);
    }
    const records = connect(postgres.url);
    onTestFinished(async () => void (await records.close()));
    const stored = async () =>
      JSON.parse((await records.open('billing-schedules').read(new AbortController())) ?? '').schedules
        .report;

    const upgraded = await startThree(current, { cron: '0 9 * * Monday', firstRun: 'at-startup' });
    await expectRuns(1);
    await stop(upgraded.find((jobs) => jobs.isLeader())!);
    await expectRuns(1);
    clock.stepTo(MONDAY);
    await expectRuns(2);
    const beforeRollback = await stored();

    await startThree(released, { cron: '0 9 * * Mon' });
    for (const jobs of upgraded) await stop(jobs);
    await expectRuns(2);
    expect(await stored()).toEqual(beforeRollback);
    clock.stepTo(NEXT_MONDAY);
    await expectRuns(3);
    expect(runs).toEqual([expect.toSatisfy((ms) => ms < MONDAY), MONDAY, NEXT_MONDAY]);
    expect(problems.filter((text) => /^(SCHEDULE|JOB|STORE|UNKNOWN)/.test(text))).toEqual([]);
  },
);
