import type { AgingService, Fault, Usage } from './aging-service.ts';

/** Virtual times until the job runs again, in election timeouts. */
export interface Speed {
  /** After `resign()`. */
  readonly handover: number;
  /** After a network partition. */
  readonly failover: number;
}

export type Figures = Usage & Speed;

export interface Aging {
  readonly before: Figures;
  readonly after: Figures;
}

/** How much each figure may grow. The limits do not depend on the length of a run. */
const MAX_GROWTH: Figures = {
  // V8's own bookkeeping and the spare capacity of weak maps add up to about half of this.
  heapBytes: 3_000_000,
  // Bounded histories are not equally full at both times. One object per day exceeds this limit in a year.
  objects: 300,
  // A request in flight has a timer.
  timers: 5,
  listeners: 0,
  // Counters gain digits, and the entries of a history differ in size.
  storedBytes: 1_000,
  // One heartbeat interval, because a fault can strike anywhere between two heartbeats.
  handover: 0.25,
  failover: 0.25,
};

const NAMES = Object.keys(MAX_GROWTH) as readonly (keyof Figures)[];
const SPEED_SAMPLES = 5;

/** Returns the names of the figures that grew by more than their limit. */
export function exceededLimits({ before, after }: Aging): readonly string[] {
  return NAMES.filter((name) => after[name] - before[name] > MAX_GROWTH[name]);
}

export function formatAging({ before, after }: Aging): string {
  const format = (value: number): string => value.toLocaleString('en');
  return NAMES.map((name) => `${name} ${format(before[name])} -> ${format(after[name])}`).join('; ');
}

export async function measureSpeed(aging: AgingService): Promise<Speed> {
  const median = async (fault: Fault): Promise<number> => {
    const times: number[] = [];
    while (times.length < SPEED_SAMPLES) {
      // A replica that has just resigned may not lead again for one timeout.
      await aging.advance(aging.service.leaderTimeoutMs);
      times.push(await aging.changeLeader(fault));
    }
    return (times.sort((a, b) => a - b)[(SPEED_SAMPLES - 1) / 2] as number) / aging.service.leaderTimeoutMs;
  };
  return { handover: await median('resign'), failover: await median('partition') };
}
