import type { StoredState } from '../core/outputs.ts';
import type { GroupStore } from '../host/group-store.ts';
import { isBuiltIn } from '../runtime/built-in.ts';
import { type ContractCase, check } from './contract.ts';
import {
  casesOf,
  expectState,
  IP,
  LATER,
  type Rules,
  STATE,
  type StoreFixture,
  type StoreHarness,
} from './store-bench.ts';
import { type StateStore, stateRules } from './store-contract.ts';

type States = ReadonlyMap<string, StoredState>;
type GroupFixture = StoreFixture<GroupStore>;

const FIRST: States = new Map([
  ['one', STATE],
  ['two', { ...STATE, term: 1, learner: 5 }],
]);
const SECOND: States = new Map([
  ['two', LATER],
  ['three', STATE],
]);
const ODD_NAMES = [' ', '0', '__proto__', 'A', 'a', '["a"]', 'ü名"\\🙂\u2028', '\ud800', 'n'.repeat(256)];

/**
 * Returns the contract tests for a `GroupStore`. Persistence across store instances is checked only if the
 * store declares `durable: true`.
 */
export function groupStoreContract(harness: StoreHarness<GroupStore>): readonly ContractCase[] {
  return [...casesOf(stateRules, withOneGroup(harness)), ...casesOf(rules, harness)];
}

/** Adapts a group store to the node store interface, so that the node store cases apply to it too. */
function withOneGroup(harness: StoreHarness<GroupStore>): StoreHarness<StateStore> {
  return {
    create: async () => {
      const place = await harness.create();
      return {
        open: () => stateStore(place.open()),
        ...(place.damage && { damage: async () => place.damage?.() }),
        dispose: () => place.dispose(),
      };
    },
  };
}

function stateStore(store: GroupStore): StateStore {
  return {
    durable: store.durable,
    open: async (ip) => {
      const [state = null] = (await store.open(ip)).values();
      return state;
    },
    save: (state) => store.save(new Map([['one', state]])),
    close: () => store.close(),
  };
}

const rules: Rules<GroupStore> = {
  'reads back the state of each group': (fixture) => readsBack(fixture, [FIRST]),
  'the last save of each group wins': (fixture) => readsBack(fixture, [FIRST, SECOND]),
  'saving an empty map changes nothing': (fixture) => readsBack(fixture, [FIRST, new Map()]),
  'distinguishes arbitrary group names of up to 256 characters': (fixture) =>
    readsBack(fixture, [new Map(ODD_NAMES.map((name, at) => [name, stateAt(at)]))]),
  'keeps the latest state of each group after 1,000 saves': (fixture) =>
    readsBack(
      fixture,
      Array.from({ length: 1_000 }, (_, at) => new Map([[`group-${at % 7}`, stateAt(at)]])),
    ),
  'stores 10,000 groups': (fixture) => readsBack(fixture, [groups(10_000, 0), groups(3_000, 10_000)]),
  'applies concurrent saves in call order': async (fixture) => {
    const store = await fixture.opened();
    const saves = Array.from({ length: 20 }, (_, at) => groups(20 - at, at));
    await Promise.all(saves.map((states) => store.save(states)));
    await expectKept(fixture, store, saves, 'after 20 concurrent saves');
  },
  'copies the states passed to save()': async (fixture) => {
    const store = await fixture.opened();
    const mutable = new Map([...FIRST].map(([name, state]) => [name, { ...state }]));
    const saving = store.save(mutable);
    for (const state of mutable.values()) Object.assign(state, LATER);
    mutable.clear();
    await saving;
    await expectKept(fixture, store, [FIRST], 'after mutating the argument of save()');
  },
  'returns a copy of the states from open()': async (fixture) => {
    const store = await fixture.opened();
    await store.save(FIRST);
    await store.close();
    const read = await store.open(IP);
    if (isBuiltIn(read, 'Map')) read.delete('one');
    await store.close();
    expectStates(await store.open(IP), FIRST, 'after mutating the result of open()');
  },
};

function stateAt(at: number): StoredState {
  return { term: at + 1, voteFor: at % 2 === 0 ? null : `b:${at}`, promisedMs: at / 8 };
}

function groups(count: number, from: number): States {
  return new Map(Array.from({ length: count }, (_, at) => [`group-${at}`, stateAt(from + at)]));
}

async function readsBack(fixture: GroupFixture, saves: readonly States[]): Promise<void> {
  const store = await fixture.opened();
  for (const states of saves) await store.save(states);
  await expectKept(fixture, store, saves, `after ${saves.length} saves and a close`);
}

async function expectKept(
  fixture: GroupFixture,
  store: GroupStore,
  saves: readonly States[],
  when: string,
): Promise<void> {
  expectStates(await fixture.readAfter(store), new Map(saves.flatMap((states) => [...states])), when);
}

function expectStates(actual: States, expected: States, when: string): void {
  const extra = [...actual.keys()].find((name) => !expected.has(name));
  check(extra === undefined, `expected no group ${JSON.stringify(extra)} ${when}`);
  for (const [name, state] of expected)
    expectState(actual.get(name) ?? null, state, `${when}, for group ${JSON.stringify(name)}`);
}
