import type { Bounds } from './bounds.ts';
import { type Outcome, Search } from './search.ts';
import { States } from './states.ts';

/** Searches the reachable states breadth-first, and stops at the first violation. */
export function explore(bounds: Bounds, progress?: (text: string) => void): Outcome {
  const states = new States(bounds);
  const waypoints = bounds.waypoints.map((shows) => (vector: Int32Array) => shows(states.peers(vector)));
  return new Search(states, { ...bounds, waypoints }).run(progress);
}
