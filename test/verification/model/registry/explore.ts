import { type Outcome, Search } from '../search.js';
import type { RegistryBounds } from './bounds.js';
import { RegistrySpace } from './space.js';

/** Searches the reachable registry states breadth-first, and stops at the first violation. */
export function exploreRegistry(bounds: RegistryBounds, progress?: (text: string) => void): Outcome {
  const space = new RegistrySpace(bounds);
  const waypoints = bounds.waypoints.map((shows) => (vector: Int32Array) => shows(space.peers(vector)));
  return new Search(space, { ...bounds, waypoints }).run(progress);
}
