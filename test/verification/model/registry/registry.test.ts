import { describe, expect, test } from 'vitest';
import { Search } from '../search.js';
import { type RegistryBounds, SMALL_REGISTRY } from './bounds.js';
import { exploreRegistry } from './explore.js';
import type { Keeper } from './keeper.js';
import { FIELDS, Keepers, registryOf } from './keepers.js';
import { RegistrySpace } from './space.js';

const NOTHING: Keeper['stored'] = {
  base: { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: [] },
  tail: [],
};

describe('the registry model checker', () => {
  test('models or explicitly omits every registry field', () => {
    const keepers = new Keepers(SMALL_REGISTRY);
    const registry = registryOf(keepers.core(keepers.started(0, 0, -1, NOTHING)));
    expect(Object.keys(registry.state).sort()).toEqual([...FIELDS.registry].sort());
    expect(Object.keys(registry.datums.state).sort()).toEqual([...FIELDS.datums].sort());
  });

  test('round-trips every visited node state through a real core', () => {
    const bounds = { ...SMALL_REGISTRY, terms: 1, history: 0, states: 4_000 };
    const space = new RegistrySpace(bounds);
    new Search(space, { ...bounds, waypoints: [] }).run();
    const keepers = new Keepers(bounds);
    const others = space.keepers.filter((keeper) => {
      const again = keepers.keeper(keepers.core(keeper), keeper.owner, keeper.stored);
      return JSON.stringify(again) !== JSON.stringify(keeper);
    });
    expect(others).toEqual([]);
    expect(space.keepers.some(({ leads }) => leads?.pinned != null)).toBe(true);
    expect(space.keepers.some(({ catchUp }) => (catchUp?.staged.length ?? 0) > 0)).toBe(true);
    expect(space.keepers.some(({ base }) => base.datums.some(({ key }) => key === 'x'))).toBe(true);
  });
});

describe('three registry nodes', () => {
  const whole = (given: Partial<RegistryBounds>) => exploreRegistry({ ...SMALL_REGISTRY, ...given });

  test('keep every invariant in every state of two terms', () => {
    const { states, ...outcome } = whole({ writes: [] });
    expect(outcome).toMatchObject({ violation: null, isExhausted: true, trace: [] });
    expect(states).toBeGreaterThan(3_000);
  });

  test('keep every invariant in the first 3,000 states with a crash and a lagging snapshot', () => {
    expect(whole({ crashes: 1, lag: true, states: 3_000 })).toMatchObject({ violation: null });
  });

  test('keep every invariant in the first 3,000 states with only pinned history', () => {
    expect(whole({ terms: 1, history: 0, states: 3_000 })).toMatchObject({ violation: null });
  });
});
