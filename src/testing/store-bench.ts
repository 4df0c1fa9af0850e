import type { StoredState } from '../core/outputs.ts';
import type { RaftStore } from '../runtime/store/store.ts';
import { type ContractCase, check } from './contract.ts';

/** Connects {@link storeContract} or {@link groupStoreContract} to an implementation. */
export interface StoreHarness<Store = RaftStore> {
  /** Creates an empty storage location, such as a file, database or key. */
  create(): Promise<StorePlace<Store>>;
}

/** A storage location that several store instances can point to. */
export interface StorePlace<Store = RaftStore> {
  /** Returns a new, unopened store for this location. The contract closes it before `dispose`. */
  open(): Store;
  /**
   * Corrupts the saved data while no store is open. Omit it if the backend detects corruption itself;
   * corruption is then not tested.
   */
  damage?(): Promise<void>;
  /** Deletes the location and its data. */
  dispose(): Promise<void>;
}

export const IP = 'a:1';
export const STATE: StoredState = Object.freeze({ term: 7, voteFor: 'b:1', promisedMs: 500 });
export const LATER: StoredState = Object.freeze({ term: 9, voteFor: 'c:1', promisedMs: 750 });

/** The methods shared by `RaftStore` and `GroupStore`. */
interface AnyStore<Read> {
  readonly durable: boolean;
  open(ip: string): Promise<Read>;
  close(): Promise<void>;
}

/** Test functions by title. */
export type Rules<Store extends AnyStore<unknown> = RaftStore> = Readonly<
  Record<string, (fixture: StoreFixture<Store>) => Promise<void>>
>;

/** Turns `rules` into test cases. A case is skipped if `skipReason` returns a reason. */
export function casesOf<Store extends AnyStore<unknown>>(
  rules: Rules<Store>,
  harness: StoreHarness<Store>,
  skipReason: (store: Store) => string | null = () => null,
): readonly ContractCase[] {
  return Object.entries(rules).map(([name, rule]) => ({
    name,
    run: async (runner = {}) => {
      const fixture = new StoreFixture(harness);
      try {
        await fixture.newPlace();
        const reason = skipReason(fixture.newStore());
        if (reason === null) await rule(fixture);
        else runner.skip?.(reason);
      } finally {
        await fixture.clear();
      }
    },
  }));
}

/** Tracks the locations and stores of one case for cleanup. */
export class StoreFixture<Store extends AnyStore<unknown> = RaftStore> {
  readonly #harness: StoreHarness<Store>;
  readonly #places: StorePlace<Store>[] = [];
  readonly #stores: Store[] = [];

  constructor(harness: StoreHarness<Store>) {
    this.#harness = harness;
  }

  get place(): StorePlace<Store> {
    return this.#places.at(-1) as StorePlace<Store>;
  }

  /** Makes later calls to `newStore` use a new, empty storage location. */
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

  /**
   * Closes `store` and returns the store to reopen. The result is a new instance if `store` is durable, and
   * `store` itself otherwise.
   */
  async successorOf(store: Store): Promise<Store> {
    await store.close();
    return store.durable ? this.newStore() : store;
  }

  /** Closes and reopens `store`, and returns its contents. */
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
