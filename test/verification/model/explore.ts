import type { Bounds } from './bounds.js';
import { type Outcome, Search } from './search.js';
import { States } from './states.js';

/** Visits all states that can be reached, nearest first, until one violates something. */
export function explore(bounds: Bounds, progress?: (text: string) => void): Outcome {
  const states = new States(bounds);
  const waypoints = bounds.waypoints.map((shows) => (words: Int32Array) => shows(states.peers(words)));
  return new Search(states, { ...bounds, waypoints }).run(progress);
}
