import { describe, expect, test } from 'vitest';
import { Search } from '../search.ts';
import { type RegistryBounds, SMALL_REGISTRY } from './bounds.ts';
import { exploreRegistry } from './explore.ts';
import type { RegistryNode } from './node.ts';
import { FIELDS, RegistryNodes, registryOf } from './nodes.ts';
import { RegistrySpace } from './space.ts';

const NOTHING: RegistryNode['stored'] = {
  base: { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: [] },
  tail: [],
};

describe('the registry model checker', () => {
  test('lists every field of the registry as either modeled or deliberately omitted', () => {
    const nodes = new RegistryNodes(SMALL_REGISTRY);
    const registry = registryOf(nodes.core(nodes.started(0, 0, -1, NOTHING)));
    expect(Object.keys(registry.state).sort()).toEqual([...FIELDS.registry].sort());
    expect(Object.keys(registry.datums.state).sort()).toEqual([...FIELDS.datums].sort());
  });

  test('converts every visited node state to a RaftCore and back without loss', () => {
    const bounds = { ...SMALL_REGISTRY, terms: 1, history: 0, states: 4_000 };
    const space = new RegistrySpace(bounds);
    new Search(space, { ...bounds, waypoints: [] }).run();
    const nodes = new RegistryNodes(bounds);
    const others = space.nodes.filter((node) => {
      const again = nodes.node(nodes.core(node), node.owner, node.stored);
      return JSON.stringify(again) !== JSON.stringify(node);
    });
    expect(others).toEqual([]);
    expect(space.nodes.some(({ leads }) => leads?.pinned != null)).toBe(true);
    expect(space.nodes.some(({ catchUp }) => (catchUp?.staged.length ?? 0) > 0)).toBe(true);
    expect(space.nodes.some(({ base }) => base.datums.some(({ key }) => key === 'x'))).toBe(true);
  });
});

describe('when three nodes with a registry are model-checked', () => {
  const whole = (given: Partial<RegistryBounds>) => exploreRegistry({ ...SMALL_REGISTRY, ...given });

  test('every invariant holds for two terms', () => {
    const { states, ...outcome } = whole({ writes: [] });
    expect(outcome).toMatchObject({ violation: null, isExhausted: true, trace: [] });
    expect(states).toBeGreaterThan(3_000);
  });

  test('every invariant holds if a node restarts from an outdated snapshot (first 3,000 states)', () => {
    expect(whole({ crashes: 1, lag: true, states: 3_000 })).toMatchObject({ violation: null });
  });

  test('every invariant holds if followers must fetch a snapshot (first 3,000 states)', () => {
    expect(whole({ terms: 1, history: 0, states: 3_000 })).toMatchObject({ violation: null });
  });
});
