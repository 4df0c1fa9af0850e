import type { StoredState } from '../core/outputs.js';
import type { RaftStore } from '../runtime/store/store.js';
import { type ContractCase, check } from './contract.js';

/** Creates places for the stores under test. */
export interface StoreHarness<Store = RaftStore> {
  /** A place where nothing was ever saved: a file, a database, a key. */
  create(): Promise<StorePlace<Store>>;
}

/** One place, at which store objects are opened. */
export interface StorePlace<Store = RaftStore> {
  /** A new store object on this place, not yet opened. Each is closed before `dispose`. */
  open(): Store;
  /**
   * Damages the saved data, as a failing disk would; called while no store is open. Leave it out if the medium itself guards
   * against damage: that case is then skipped.
   */
  damage?(): Promise<void>;
  /** Removes the place and its data. */
  dispose(): Promise<void>;
}

export const IP = 'a:1';
export const STATE: StoredState = Object.freeze({ term: 7, voteFor: 'b:1', promisedMs: 500 });
export const LATER: StoredState = Object.freeze({ term: 9, voteFor: 'c:1', promisedMs: 750 });

/** The common part of stores for one peer and stores for many groups. */
interface AnyStore<Read> {
  readonly durable: boolean;
  open(ip: string): Promise<Read>;
  close(): Promise<void>;
}

/** What checks each rule, by the rule as a sentence. */
export type Rules<Store extends AnyStore<unknown> = RaftStore> = Readonly<
  Record<string, (bench: Bench<Store>) => Promise<void>>
>;

/** The cases of `rules`. Those for which `whyNot` gives a reason are skipped. */
export function casesOf<Store extends AnyStore<unknown>>(
  rules: Rules<Store>,
  harness: StoreHarness<Store>,
  whyNot: (store: Store) => string | null = () => null,
): readonly ContractCase[] {
  return Object.entries(rules).map(([name, rule]) => ({
    name,
    run: async (runner = {}) => {
      const bench = new Bench(harness);
      try {
        await bench.newPlace();
        const reason = whyNot(bench.newStore());
        if (reason === null) await rule(bench);
        else runner.skip?.(reason);
      } finally {
        await bench.clear();
      }
    },
  }));
}

/** The places and stores of one case, all of which it closes and disposes of in the end. */
export class Bench<Store extends AnyStore<unknown> = RaftStore> {
  readonly #harness: StoreHarness<Store>;
  readonly #places: StorePlace<Store>[] = [];
  readonly #stores: Store[] = [];

  constructor(harness: StoreHarness<Store>) {
    this.#harness = harness;
  }

  get place(): StorePlace<Store> {
    return this.#places.at(-1) as StorePlace<Store>;
  }

  /** Moves on to a fresh place: `newStore` makes stores there from now on. */
  async newPlace(): Promise<void> {
    this.#places.push(await this.#harness.create());
  }

  newStore(): Store {
    const store = this.place.open();
    this.#stores.push(store);
    return store;
  }

  async opened(ip: string = IP): Promise<Store> {
    const store = this.newStore();
    await store.open(ip);
    return store;
  }

  /** Closes `store`, and returns one that must know its state: a new object if it is durable, otherwise the same one. */
  async successorOf(store: Store): Promise<Store> {
    await store.close();
    return store.durable ? this.newStore() : store;
  }

  /** Returns what a successor of `store` reads. */
  async readAfter(store: Store, ip: string = IP): Promise<Awaited<ReturnType<Store['open']>>> {
    const successor = await this.successorOf(store);
    return (await successor.open(ip)) as Awaited<ReturnType<Store['open']>>;
  }

  async clear(): Promise<void> {
    try {
      for (const store of this.#stores) await store.close();
    } finally {
      for (const place of this.#places) await place.dispose();
    }
  }
}

export function expectState(actual: StoredState | null, expected: StoredState | null, when: string): void {
  const fields = ['term', 'voteFor', 'promisedMs', 'learner'] as const;
  const isSame =
    (actual === null) === (expected === null) && fields.every((name) => actual?.[name] === expected?.[name]);
  check(isSame, `expected ${JSON.stringify(expected)} ${when}, read ${JSON.stringify(actual)}`);
}
