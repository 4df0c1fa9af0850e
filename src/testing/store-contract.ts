import type { StoredState } from '../core/outputs.ts';
import { errorField } from '../runtime/errors.ts';
import type { RaftStore } from '../runtime/store/store.ts';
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
import { dataRules } from './store-data-contract.ts';

/**
 * Returns the contract tests for a `RaftStore`. Persistence across store instances is checked only if the
 * store declares `durable: true`, and registry data only if it implements `fold`.
 */
export function storeContract(harness: StoreHarness): readonly ContractCase[] {
  return [...casesOf(stateRules, harness), ...casesOf(dataRules, harness, reasonToSkipData)];
}

function reasonToSkipData({ fold }: RaftStore): string | null {
  return fold === undefined ? 'the store does not support the registry: it has no `fold` method' : null;
}

/** The store methods that elections need. */
export type StateStore = Pick<RaftStore, 'durable' | 'open' | 'save' | 'close'>;

type StateFixture = StoreFixture<StateStore>;

const ODD_TEXT = 'ü名"\\\n🙂:1';

export const stateRules: Rules<StateStore> = {
  'open() returns null for an empty store': async (fixture) => {
    expectState(await fixture.newStore().open(IP), null, 'from an empty store');
  },
  'reads back the saved state': (fixture) => readsBack(fixture, [STATE]),
  'the last save wins': (fixture) => readsBack(fixture, [STATE, LATER]),
  'a save replaces every field': (fixture) =>
    readsBack(fixture, [STATE, { term: 8, voteFor: null, promisedMs: 0 }]),
  'distinguishes a state of zeros from an empty store': (fixture) =>
    readsBack(fixture, [{ term: 0, voteFor: null, promisedMs: 0 }]),
  'preserves a null vote': (fixture) => readsBack(fixture, [{ ...STATE, voteFor: null }]),
  'preserves special characters in a vote': (fixture) =>
    readsBack(fixture, [{ ...STATE, voteFor: ODD_TEXT }]),
  'preserves the largest safe integer as a term': (fixture) =>
    readsBack(fixture, [{ ...STATE, term: Number.MAX_SAFE_INTEGER }]),
  'preserves fractional milliseconds': (fixture) => readsBack(fixture, [{ ...STATE, promisedMs: 0.1 + 0.2 }]),
  'preserves the latest learner field': (fixture) =>
    readsBack(fixture, [{ ...STATE, learner: 2 ** 48 }, STATE, { ...STATE, learner: 3 }]),
  'accepts special characters in a node id': (fixture) => readsBack(fixture, [STATE], ODD_TEXT),
  'keeps the last of 100 sequential saves': (fixture) => readsBack(fixture, hundredStates()),
  'copies the state passed to save()': async (fixture) => {
    const store = await fixture.opened();
    const mutable = { ...STATE };
    await store.save(mutable);
    Object.assign(mutable, LATER);
    expectState(await fixture.readAfter(store), STATE, 'after mutating the argument of save()');
  },
  'returns a copy of the state from open()': async (fixture) => {
    const store = await saved(fixture);
    const read = await store.open(IP);
    expectState(read, STATE, 'before the mutation');
    // Returning a frozen state is as safe as returning a copy.
    if (read !== null && !Object.isFrozen(read)) Object.assign(read, LATER);
    await store.close();
    expectState(await store.open(IP), STATE, 'after mutating the result of open()');
  },
  'stays empty when opened and closed without a save': async (fixture) => {
    expectState(await fixture.readAfter(await fixture.opened()), null, 'when nothing was saved');
  },
  'close() is idempotent and allowed before open()': async (fixture) => {
    const store = fixture.newStore();
    await store.close();
    await store.close();
    await store.open(IP);
    await store.save(STATE);
    await store.close();
    await store.close();
  },
  'a reopened store keeps its state and can save again': async (fixture) => {
    const store = await saved(fixture);
    expectState(await store.open(IP), STATE, 'when the same object was reopened');
    await store.save(LATER);
    expectState(await fixture.readAfter(store), LATER, 'after saving to the reopened store');
  },
  'stores at different locations are independent': async (fixture) => {
    await (await fixture.opened()).save(STATE);
    await fixture.newPlace();
    expectState(await fixture.newStore().open(IP), null, 'at a second location after saving to the first');
  },
  'rejects a different node id with STORE_MISMATCH, and still opens for the owner': async (fixture) => {
    const { durable } = await saved(fixture);
    if (!durable) return;
    await expectCode('STORE_MISMATCH', fixture, `a store that belongs to ${IP}`, 'another:1');
    expectState(
      await fixture.newStore().open(IP),
      STATE,
      'for the owner after a different node id was rejected',
    );
  },
  'rejects a second instance with STORE_IN_USE': async (fixture) => {
    const holder = await fixture.opened();
    if (!holder.durable) return;
    await expectCode('STORE_IN_USE', fixture, 'an empty store that is in use');
    await holder.save(STATE);
    await expectCode('STORE_IN_USE', fixture, 'a store that is in use');
    await holder.save(LATER);
    expectState(
      await fixture.readAfter(holder),
      LATER,
      'from the lock holder after a second instance was rejected',
    );
  },
  'closing a rejected instance does not release the lock': async (fixture) => {
    const { durable } = await fixture.opened();
    if (!durable) return;
    const second = await expectCode('STORE_IN_USE', fixture, 'a store that is in use');
    await second.close();
    await expectCode('STORE_IN_USE', fixture, 'a locked store after closing a rejected instance');
  },
  'close() releases the lock': async (fixture) => {
    const store = await saved(fixture);
    if (store.durable) await saved(fixture);
    await store.open(IP);
  },
  'rejects corrupt data with STORE_CORRUPT on every open()': async (fixture) => {
    const { durable } = await saved(fixture);
    if (!durable || fixture.place.damage === undefined) return;
    await fixture.place.damage();
    await expectCode('STORE_CORRUPT', fixture, 'a corrupt store');
    await expectCode('STORE_CORRUPT', fixture, 'a corrupt store again');
  },
};

async function readsBack(fixture: StateFixture, states: readonly StoredState[], ip = IP): Promise<void> {
  const store = await fixture.opened(ip);
  for (const state of states) await store.save(state);
  expectState(
    await fixture.readAfter(store, ip),
    states.at(-1) ?? null,
    `after ${states.length} saves and a close`,
  );
}

function hundredStates(): readonly StoredState[] {
  return Array.from({ length: 100 }, (_, i) => ({ term: i + 1, voteFor: `b:${i}`, promisedMs: i / 8 }));
}

/** Returns a closed store that has saved an unfrozen copy of `STATE`. */
async function saved(fixture: StateFixture): Promise<StateStore> {
  const store = await fixture.opened();
  await store.save({ ...STATE });
  await store.close();
  return store;
}

/** Checks that opening a new store fails with `code`, and returns that store. */
async function expectCode(
  code: string,
  fixture: StateFixture,
  what: string,
  ip: string = IP,
): Promise<StateStore> {
  const store = fixture.newStore();
  const outcome = await store.open(ip).then(
    (value) => `it returned ${JSON.stringify(value)}`,
    (error: unknown) => (hasCode(error, code) ? null : `it failed with ${String(error)}`),
  );
  check(outcome === null, `expected ${code} when opening ${what}, but ${outcome}`);
  return store;
}

function hasCode(error: unknown, code: string): boolean {
  return errorField(error, 'code') === code;
}
