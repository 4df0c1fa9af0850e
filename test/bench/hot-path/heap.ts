import type { Membership, RaftCore } from 'raftbeat';
import { follower, leader } from './cores.ts';

const PAIRS = 10_000;

/** Measures the heap size of an idle core and its peer set, as a follower and as a leader. */
export function bytesPerPair(members: Membership): Readonly<Record<'follower' | 'leader', number>> {
  return { follower: bytesOf(() => follower(members)), leader: bytesOf(() => leader(members)) };
}

function bytesOf(make: () => RaftCore): number {
  const kept: RaftCore[] = Array.from({ length: PAIRS }, make);
  const held = heapUsed();
  kept.length = 0;
  return Math.round((held - heapUsed()) / PAIRS);
}

function heapUsed(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed;
}
