import type { Clock } from 'raftbeat';
import { L } from '../../support/constants.ts';
import { DAY, HOUR } from '../../support/schedules/schedule-cluster.ts';
import type { Kind, Service } from '../../support/schedules/service.ts';
import { AgingService, type Fault } from './aging-service.ts';
import { type Aging, type Figures, measureSpeed } from './figures.ts';

export interface AgingResult extends Aging {
  /** The scheduled runs that succeeded between the two measurements. */
  readonly runs: number;
  /** The calls that were abandoned, including those of the warm-up. */
  readonly abandonedCalls: number;
}

const PERIOD_MS = 10_000;
/** Most changes are handovers, which take the least time to simulate. */
const FAULTS: readonly [Fault, ...Fault[]] = ['pause', 'partition', ...Array<Fault>(8).fill('resign')];
/** Each round of leader changes ends with a failed job and a deploy. */
const CHANGES_PER_ROUND = 50;
/** A schedule's history is full after five runs that each fail once. */
const WARM_UP_RUNS = 6;
const WARM_UP_CHANGES = 50;

/**
 * Forces `count` leader changes, while a schedule is due every ten seconds.
 * @param plant called after the first measurement, to add a defect
 */
export async function ageByLeaderChanges(
  kind: Kind,
  count: number,
  plant?: (service: Service) => void,
): Promise<AgingResult> {
  const aging = new AgingService(kind, L, '*/10 * * * * *');
  const { world, random } = aging.service;
  const churn = async (changes: number): Promise<void> => {
    for (let change = 1; change <= changes; change++) {
      await aging.changeLeader(random.pick(FAULTS));
      if (change % CHANGES_PER_ROUND !== 0) continue;
      await aging.failJob();
      await aging.deploy();
    }
  };
  const measure = async (): Promise<Figures> => {
    // A replica whose job has failed defers a takeover, so let the job recover on two instances.
    await aging.advance(WARM_UP_RUNS * PERIOD_MS);
    await aging.changeLeader('resign');
    // Let backoffs end and the history fill, and stop halfway between two runs.
    await aging.advance((WARM_UP_RUNS + 0.5) * PERIOD_MS - (world.now % PERIOD_MS));
    return { ...(await aging.usage()), ...(await measureSpeed(aging)) };
  };
  await churn(WARM_UP_CHANGES);
  const before = await measure();
  const earlierRuns = aging.completedRuns;
  plant?.(aging.service);
  await churn(count);
  const runs = aging.completedRuns - earlierRuns;
  return { before, after: await measure(), runs, abandonedCalls: aging.abandonedCalls };
}

/**
 * Runs a daily schedule for `days` under one leader, to find the leaks that the end of a term would clear. No
 * time is skipped, so the election timeout is three hours, which keeps the number of heartbeats manageable.
 */
export async function ageByDailyRuns(
  kind: Kind,
  days: number,
): Promise<AgingResult & { readonly elections: number }> {
  const aging = new AgingService(kind, 3 * HOUR, '0 3 * * *');
  const { service } = aging;
  for (const { clock } of service.instances) pollLessOften(clock);
  const speed = await measureSpeed(aging);
  await aging.advance(WARM_UP_RUNS * DAY - (service.world.now % DAY));
  const before = { ...speed, ...(await aging.usage()) };
  const earlierRuns = aging.completedRuns;
  const { term } = service.leader.raft;
  for (let day = 0; day < days; day++) await aging.advance(DAY);
  const runs = aging.completedRuns - earlierRuns;
  const elections = service.leader.raft.term - term;
  const after = { ...(await aging.usage()), ...(await measureSpeed(aging)) };
  return { before, after, runs, elections, abandonedCalls: aging.abandonedCalls };
}

/** Delays the timer that reads the schedules' record each minute, because a year has 1.6 million such reads. */
function pollLessOften(clock: Clock): void {
  const setTimer = clock.setTimer.bind(clock);
  clock.setTimer = (run, ms) => setTimer(run, ms === 60_000 ? HOUR : ms);
}
