import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/core/errors.ts';
import type { StoredState } from '../../../src/core/outputs.ts';
import { MemoryStore } from '../../../src/runtime/store/memory-store.ts';
import type { RaftStore } from '../../../src/runtime/store/store.ts';
import { FileStore } from '../../../src/stores/file/file.ts';
import { LmdbStore } from '../../../src/stores/lmdb.ts';
import { check } from '../../../src/testing/contract.ts';
import type { StoreHarness, StorePlace } from '../../../src/testing/store-bench.ts';
import { stateRules, storeContract } from '../../../src/testing/store-contract.ts';
import { testContract } from '../../support/contract-tests.ts';
import { failingCases, testAgainstFaultyStores } from '../../support/stores/faulty-stores.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const memory: StoreHarness = {
  create: async () => ({ open: () => new MemoryStore(), dispose: async () => {} }),
};

const file: StoreHarness = {
  create: async () => {
    const [directory, dispose] = await makeDirectory();
    const path = join(directory, 'state');
    return {
      open: () => new FileStore(path),
      damage: async () => writeFile(path, (await readFile(path, 'utf8')).replace('"term":7', '"term":3')),
      dispose,
    };
  },
};

const lmdb: StoreHarness = {
  create: async () => {
    const [directory, dispose] = await makeDirectory();
    const path = join(directory, 'state.mdb');
    return {
      open: () => new LmdbStore(path),
      damage: () => writeFile(path, 'damaged'.repeat(2_000)),
      dispose,
    };
  },
};

describe('the memory store satisfies the contract', () => {
  testContract(storeContract(memory));
});

describe('the file store satisfies the contract', () => {
  testContract(storeContract(file));
});

describe('the LMDB store satisfies the contract', () => {
  testContract(storeContract(lmdb));
});

const STATE_READ = 'returns a copy of the state from open()';
const STATE_SAVED = 'copies the state passed to save()';
const ANOTHER_IP = 'rejects a different node id with STORE_MISMATCH, and still opens for the owner';
const SECOND_STORE = 'rejects a second instance with STORE_IN_USE';
const DAMAGE = 'rejects corrupt data with STORE_CORRUPT on every open()';
const HUNDRED = 'keeps the last of 100 sequential saves';
const REOPENED = 'a reopened store keeps its state and can save again';

/** Deliberate store defects, and the contract cases that must detect them. */
const faults = {
  'forgets voteFor': ['reads back the saved state', 'preserves special characters in a vote'],
  'saves a null vote as a string': ['preserves a null vote', 'a save replaces every field'],
  'rounds promisedMs': ['preserves fractional milliseconds', HUNDRED],
  'truncates terms to 32 bits': ['preserves the largest safe integer as a term'],
  'supports only ASCII': ['preserves special characters in a vote'],
  'treats a state of zeros as empty': ['distinguishes a state of zeros from an empty store'],
  'returns zeros when empty': [
    'open() returns null for an empty store',
    'stays empty when opened and closed without a save',
  ],
  'returns null when corrupt': [DAMAGE],
  'reports corruption only once': [DAMAGE],
  'loses the last save': ['the last save wins', 'reads back the saved state', REOPENED],
  'keeps the first save': ['the last save wins', HUNDRED, REOPENED],
  'lets two instances open it at once': [
    SECOND_STORE,
    'closing a rejected instance does not release the lock',
  ],
  'never releases the lock': ['close() releases the lock'],
  'releases the lock when a rejected instance closes': [
    'closing a rejected instance does not release the lock',
  ],
  'ignores the node id': [ANOTHER_IP],
  'stays locked after rejecting a node id': [ANOTHER_IP],
  'keeps the object passed to save() without copying it': [STATE_SAVED, STATE_READ],
  'returns its internal state object': [STATE_READ],
  'fails to close twice': ['close() is idempotent and allowed before open()'],
  'cannot be reopened': [REOPENED, 'close() releases the lock'],
  'uses one location for all stores': ['stores at different locations are independent'],
} as const;
type Fault = keyof typeof faults;

/** The contents of a storage location. `text` represents the bytes on disk. */
interface Disk {
  text: string | null;
  former: string | null;
  kept: StoredState | null;
  ip: string | null;
  holder: object | null;
}

function emptyDisk(): Disk {
  return { text: null, former: null, kept: null, ip: null, holder: null };
}

/** A store that behaves correctly except for one deliberate defect. */
class FaultyStore implements RaftStore {
  readonly durable: boolean = true;
  readonly #disk: Disk;
  readonly #fault: Fault | null;
  #ip: string | null = null;
  #closed = false;

  constructor(disk: Disk, fault: Fault | null) {
    this.#disk = disk;
    this.#fault = fault;
  }

  async open(ip: string): Promise<StoredState | null> {
    const [disk, fault] = [this.#disk, this.#fault];
    if (disk.holder !== null && fault !== 'lets two instances open it at once')
      throw new RaftError('STORE_IN_USE', 'in use');
    if (fault === 'cannot be reopened' && this.#closed)
      throw new RaftError('STORE_FAILED', 'closed for good');
    disk.holder = this;
    this.#ip = ip;
    try {
      return this.#read(ip);
    } catch (error) {
      if (fault !== 'stays locked after rejecting a node id') disk.holder = null;
      throw error;
    }
  }

  #read(ip: string): StoredState | null {
    const [disk, fault] = [this.#disk, this.#fault];
    const zeros = { term: 0, voteFor: null, promisedMs: 0 };
    const text = fault === 'loses the last save' ? disk.former : disk.text;
    if (text === null) return fault === 'returns zeros when empty' ? zeros : null;
    if (text === 'damaged') {
      if (fault === 'returns null when corrupt') return null;
      if (fault === 'reports corruption only once') disk.text = null;
      throw new RaftError('STORE_CORRUPT', 'damaged');
    }
    if (disk.ip !== ip && fault !== 'ignores the node id')
      throw new RaftError('STORE_MISMATCH', 'of another');
    if (
      fault === 'keeps the object passed to save() without copying it' ||
      fault === 'returns its internal state object'
    )
      return disk.kept;
    const state = JSON.parse(text) as StoredState;
    return fault === 'treats a state of zeros as empty' && state.term === 0 ? null : state;
  }

  async save(state: StoredState): Promise<void> {
    const disk = this.#disk;
    if (this.#fault === 'keeps the first save' && disk.text !== null) return;
    disk.former = disk.text;
    disk.ip = this.#ip;
    disk.kept = this.#fault === 'keeps the object passed to save() without copying it' ? state : { ...state };
    disk.text = JSON.stringify(this.#bend({ ...state }));
  }

  #bend(state: StoredState): StoredState {
    switch (this.#fault) {
      case 'forgets voteFor':
        return { ...state, voteFor: null };
      case 'saves a null vote as a string':
        return { ...state, voteFor: state.voteFor ?? 'null' };
      case 'rounds promisedMs':
        return { ...state, promisedMs: Math.round(state.promisedMs) };
      case 'truncates terms to 32 bits':
        return { ...state, term: state.term >>> 0 };
      case 'supports only ASCII':
        return { ...state, voteFor: state.voteFor?.replace(/[^\x20-\x7e]/g, '?') ?? null };
      default:
        return state;
    }
  }

  async close(): Promise<void> {
    const [disk, fault] = [this.#disk, this.#fault];
    if (fault === 'fails to close twice' && this.#closed)
      throw new RaftError('STORE_FAILED', 'closed already');
    this.#closed = true;
    const frees = disk.holder === this || fault === 'releases the lock when a rejected instance closes';
    if (frees && fault !== 'never releases the lock') disk.holder = null;
  }
}

function harnessOf(fault: Fault | null): StoreHarness {
  const shared = emptyDisk();
  return {
    create: async (): Promise<StorePlace> => {
      const disk = fault === 'uses one location for all stores' ? shared : emptyDisk();
      return {
        open: () => new FaultyStore(disk, fault),
        damage: async () => {
          disk.text = 'damaged';
        },
        dispose: async () => {},
      };
    },
  };
}

describe('the store contract', () => {
  testAgainstFaultyStores(faults, (fault) =>
    storeContract(harnessOf(fault)).filter(({ name }) => Object.hasOwn(stateRules, name)),
  );

  it('accepts a correct store that does not support the key-value registry', async () => {
    expect(await failingCases(storeContract(harnessOf(null)))).toEqual([]);
  });

  it('does not require a store with `durable: false` to keep its data', async () => {
    class Forgetful extends FaultyStore {
      override readonly durable = false;
    }
    const harness: StoreHarness = {
      create: async () => ({
        open: () => new Forgetful(emptyDisk(), 'ignores the node id'),
        dispose: async () => {},
      }),
    };
    expect(await failingCases(storeContract(harness))).toEqual([]);
  });

  it('closes all stores and cleans up their storage, even when a contract case fails', async () => {
    const [places, stores] = [{ made: 0, gone: 0 }, new Set<RaftStore>()];
    class Counted extends FaultyStore {
      override async open(ip: string): Promise<StoredState | null> {
        stores.add(this);
        return super.open(ip);
      }
      override async close(): Promise<void> {
        stores.delete(this);
        await super.close();
      }
    }
    const create = async (): Promise<StorePlace> => {
      const disk = emptyDisk();
      places.made += 1;
      const dispose = async (): Promise<void> => {
        places.gone += 1;
      };
      return { open: () => new Counted(disk, 'loses the last save'), dispose };
    };
    expect(await failingCases(storeContract({ create }))).not.toEqual([]);
    expect(stores).toEqual(new Set());
    expect(places.gone).toBe(places.made);
  });

  it('reports the expected and actual values when a contract case fails', async () => {
    const failed = storeContract(harnessOf('forgets voteFor')).find(
      ({ name }) => name === 'the last save wins',
    );
    await expect(failed?.run()).rejects.toThrow(
      'expected {"term":9,"voteFor":"c:1","promisedMs":750} after 2 saves and a close, read {"term":9,"voteFor":null,"promisedMs":750}',
    );
    const locked = storeContract(harnessOf('lets two instances open it at once')).find(
      ({ name }) => name === SECOND_STORE,
    );
    await expect(locked?.run()).rejects.toThrow(/STORE_IN_USE.*empty.*null/);
  });

  it('has a check() helper that throws the given message if its condition is false', () => {
    expect(() => check(true, 'unseen')).not.toThrow();
    expect(() => check(false, 'seen')).toThrow(new Error('seen'));
  });
});
