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

describe('the model checker of data', () => {
  test('knows all that is remembered of data: a new field must be taken into the state, or named as left out', () => {
    const keepers = new Keepers(SMALL_REGISTRY);
    const registry = registryOf(keepers.core(keepers.started(0, 0, -1, NOTHING)));
    expect(Object.keys(registry.state).sort()).toEqual([...FIELDS.registry].sort());
    expect(Object.keys(registry.datums.state).sort()).toEqual([...FIELDS.datums].sort());
  });

  test('makes of every peer that it met a core that is that peer again', () => {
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

describe('three peers with data', () => {
  const whole = (given: Partial<RegistryBounds>) => exploreRegistry({ ...SMALL_REGISTRY, ...given });

  test('keep all promises in every state of two terms', () => {
    const { states, ...outcome } = whole({ writes: [] });
    expect(outcome).toMatchObject({ violation: null, isExhausted: true, trace: [] });
    expect(states).toBeGreaterThan(3_000);
  });

  test('keep all promises as far as three thousand states go, with a crash and a base that lags', () => {
    expect(whole({ crashes: 1, lag: true, states: 3_000 })).toMatchObject({ violation: null });
  });

  test('keep all promises as far as three thousand states go, with no history but what is pinned', () => {
    expect(whole({ terms: 1, history: 0, states: 3_000 })).toMatchObject({ violation: null });
  });
});
