import type { Bounds } from './bounds.js';
import { type Outcome, Search } from './search.js';
import { States } from './states.js';

/** Searches the reachable states breadth-first, and stops at the first violation. */
export function explore(bounds: Bounds, progress?: (text: string) => void): Outcome {
  const states = new States(bounds);
  const waypoints = bounds.waypoints.map((shows) => (vector: Int32Array) => shows(states.peers(vector)));
  return new Search(states, { ...bounds, waypoints }).run(progress);
}
