import type { Fault, ScheduleOptions } from './faults.ts';
import { SimRandom } from './random.ts';

/** How many election timeouts apart the nodes of a new cluster may start. */
const MAX_STAGGER_TIMEOUTS = 4;

/**
 * Draws the faults of a cluster's first start: nodes start late and restart, and the first leader may crash
 * as soon as it is elected.
 */
export function drawFirstStart({
  seed,
  peers,
  from,
  to,
  kinds,
  leaderTimeoutMs,
}: ScheduleOptions): readonly Fault[] {
  const random = new SimRandom(seed, 'first start');
  const staggerMs = random.skewed(0.1, MAX_STAGGER_TIMEOUTS) * leaderTimeoutMs;
  const fault = (kind: Fault['kind'], peer: Fault['peer'], at: number, ms: number): Fault => ({
    kind,
    at,
    ms,
    peer,
    other: 0,
    choice: random.next(),
  });
  const lateStarts = Array.from({ length: peers }, (_, peer) =>
    fault('late', peer, from, random.next() * staggerMs),
  );
  const restarts = Array.from({ length: random.pick([0, 0, 1, 2, 4]) }, () =>
    fault(
      random.pick(['crash', 'restart']),
      random.below(peers),
      from + random.next() * (staggerMs + 1.5 * leaderTimeoutMs),
      random.skewed(0.01, 1) * leaderTimeoutMs,
    ),
  );
  const firstLeader: readonly Fault[] = random.chance(0.6)
    ? [{ ...fault('abandon', 'leader', from, to - from), when: 'wins' }]
    : [];
  return [...lateStarts, ...restarts, ...firstLeader].filter(({ kind }) => kinds.includes(kind));
}
