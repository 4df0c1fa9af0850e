import type { StoredState } from '../core/outputs.js';
import type { RaftStore } from '../runtime/store/store.js';
import { type ContractCase, check } from './contract.js';
import {
  type Bench,
  casesOf,
  expectState,
  IP,
  LATER,
  type Rules,
  STATE,
  type StoreHarness,
} from './store-bench.js';
import { dataRules } from './store-data-contract.js';

/**
 * The rules for stores, as cases for any test runner. Those about data that outlives a store object are only checked if the
 * store says `durable: true`.
 */
export function storeContract(harness: StoreHarness): readonly ContractCase[] {
  return [...casesOf(stateRules, harness), ...casesOf(dataRules, harness, whyNoData)];
}

function whyNoData({ fold }: RaftStore): string | null {
  return fold === undefined ? 'this store keeps no data: it has no `fold`' : null;
}

/** The part of a store that keeps the state. */
export type StateStore = Pick<RaftStore, 'durable' | 'open' | 'save' | 'close'>;

type StateBench = Bench<StateStore>;

const ODD_TEXT = 'ü名"\\\n🙂:1';

export const stateRules: Rules<StateStore> = {
  'an empty place gives null': async (bench) => {
    expectState(await bench.newStore().open(IP), null, 'at an empty place');
  },
  'what was saved is read back': (bench) => readsBack(bench, [STATE]),
  'the last save wins': (bench) => readsBack(bench, [STATE, LATER]),
  'a save replaces every field': (bench) =>
    readsBack(bench, [STATE, { term: 8, voteFor: null, promisedMs: 0 }]),
  'a state of zeros is not an empty place': (bench) =>
    readsBack(bench, [{ term: 0, voteFor: null, promisedMs: 0 }]),
  'a vote for nobody is kept': (bench) => readsBack(bench, [{ ...STATE, voteFor: null }]),
  'a vote in any letters is kept': (bench) => readsBack(bench, [{ ...STATE, voteFor: ODD_TEXT }]),
  'the highest term is kept': (bench) => readsBack(bench, [{ ...STATE, term: Number.MAX_SAFE_INTEGER }]),
  'a fraction of a ms is kept': (bench) => readsBack(bench, [{ ...STATE, promisedMs: 0.1 + 0.2 }]),
  'that a peer learns only is kept, and forgotten when it no longer does': (bench) =>
    readsBack(bench, [{ ...STATE, learner: 2 ** 48 }, STATE, { ...STATE, learner: 3 }]),
  'an ip in any letters is accepted': (bench) => readsBack(bench, [STATE], ODD_TEXT),
  'a hundred saves in sequence leave the last one': (bench) => readsBack(bench, hundredStates()),
  'a state changed after it was saved leaves the store unaffected': async (bench) => {
    const store = await bench.opened();
    const mutable = { ...STATE };
    await store.save(mutable);
    Object.assign(mutable, LATER);
    expectState(await bench.readAfter(store), STATE, 'when the object passed to save was changed afterwards');
  },
  'a state changed after it was read leaves the store unaffected': async (bench) => {
    const store = await saved(bench);
    const read = await store.open(IP);
    expectState(read, STATE, 'before it was changed');
    // A frozen state cannot be changed, which keeps the rule just as well.
    if (read !== null && !Object.isFrozen(read)) Object.assign(read, LATER);
    await store.close();
    expectState(await store.open(IP), STATE, 'when the object that open returned was changed afterwards');
  },
  'a place that was opened and never saved to stays empty': async (bench) => {
    expectState(await bench.readAfter(await bench.opened()), null, 'where nothing was saved');
  },
  'close is allowed before open, and more than once': async (bench) => {
    const store = bench.newStore();
    await store.close();
    await store.close();
    await store.open(IP);
    await store.save(STATE);
    await store.close();
    await store.close();
  },
  'a reopened store still has its state, and saves again': async (bench) => {
    const store = await saved(bench);
    expectState(await store.open(IP), STATE, 'when the same object was reopened');
    await store.save(LATER);
    expectState(await bench.readAfter(store), LATER, 'after a save of the reopened store');
  },
  'two places know nothing of each other': async (bench) => {
    await (await bench.opened()).save(STATE);
    await bench.newPlace();
    expectState(await bench.newStore().open(IP), null, 'at a second place, when only the first was saved to');
  },
  'another ip is refused with STORE_MISMATCH, and the owner can open again': async (bench) => {
    const { durable } = await saved(bench);
    if (!durable) return;
    await expectCode('STORE_MISMATCH', bench, `open of a place that belongs to ${IP}`, 'another:1');
    expectState(await bench.newStore().open(IP), STATE, 'by its owner, after another was refused');
  },
  'a second store on a place in use is refused with STORE_IN_USE': async (bench) => {
    const holder = await bench.opened();
    if (!holder.durable) return;
    await expectCode('STORE_IN_USE', bench, 'open of an empty place in use');
    await holder.save(STATE);
    await expectCode('STORE_IN_USE', bench, 'open of a place in use');
    await holder.save(LATER);
    expectState(
      await bench.readAfter(holder),
      LATER,
      'as saved by the holder after a second store was refused',
    );
  },
  'a store that was refused, and closed, leaves the holder in place': async (bench) => {
    const { durable } = await bench.opened();
    if (!durable) return;
    const second = await expectCode('STORE_IN_USE', bench, 'open of a place in use');
    await second.close();
    await expectCode('STORE_IN_USE', bench, 'open after a refused store was closed');
  },
  'a place is free again when its store is closed': async (bench) => {
    const store = await saved(bench);
    if (store.durable) await saved(bench);
    await store.open(IP);
  },
  'damage is refused with STORE_CORRUPT, at every open': async (bench) => {
    const { durable } = await saved(bench);
    if (!durable || bench.place.damage === undefined) return;
    await bench.place.damage();
    await expectCode('STORE_CORRUPT', bench, 'open of a damaged place');
    await expectCode('STORE_CORRUPT', bench, 'next open of a damaged place');
  },
};

async function readsBack(bench: StateBench, states: readonly StoredState[], ip = IP): Promise<void> {
  const store = await bench.opened(ip);
  for (const state of states) await store.save(state);
  expectState(
    await bench.readAfter(store, ip),
    states.at(-1) ?? null,
    `after ${states.length} saves and a close`,
  );
}

function hundredStates(): readonly StoredState[] {
  return Array.from({ length: 100 }, (_, i) => ({ term: i + 1, voteFor: `b:${i}`, promisedMs: i / 8 }));
}

/** A new store that saved `STATE`, and is closed. It got a copy: `STATE` itself is frozen. */
async function saved(bench: StateBench): Promise<StateStore> {
  const store = await bench.opened();
  await store.save({ ...STATE });
  await store.close();
  return store;
}

/** Returns the new store that must not open. */
async function expectCode(
  code: string,
  bench: StateBench,
  what: string,
  ip: string = IP,
): Promise<StateStore> {
  const store = bench.newStore();
  const outcome = await store.open(ip).then(
    (value) => `it gave ${JSON.stringify(value)}`,
    (error: unknown) => (hasCode(error, code) ? null : `it failed with ${String(error)}`),
  );
  check(outcome === null, `expected ${code} from the ${what}, but ${outcome}`);
  return store;
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code;
}
