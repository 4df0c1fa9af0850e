import { type Outcome, Search } from '../search.ts';
import type { RegistryBounds } from './bounds.ts';
import { RegistrySpace } from './space.ts';

/** Searches the reachable registry states breadth-first, and stops at the first violation. */
export function exploreRegistry(bounds: RegistryBounds, progress?: (text: string) => void): Outcome {
  const space = new RegistrySpace(bounds);
  const waypoints = bounds.waypoints.map((shows) => (vector: Int32Array) => shows(space.peers(vector)));
  return new Search(space, { ...bounds, waypoints }).run(progress);
}
