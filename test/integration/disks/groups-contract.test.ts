import { readFile, writeFile } from 'node:fs/promises';
import { type GroupStore, MemoryGroupStore, RaftError, type StoredState } from 'raftbeat';
import { FileGroupStore } from 'raftbeat/file';
import { groupStoreContract, type StoreHarness } from 'raftbeat/testing';
import { describe, expect, it } from 'vitest';
import { testContract } from '../../support/contract-tests.ts';
import { testAgainstFaultyStores } from '../../support/stores/faulty-stores.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const memory: StoreHarness<GroupStore> = {
  create: async () => ({ open: () => new MemoryGroupStore(), dispose: async () => {} }),
};

/** Returns a harness for a file store with the given compaction threshold. */
const file = (compactAfterBytes: number): StoreHarness<GroupStore> => ({
  create: async () => {
    const [directory, dispose] = await makeDirectory();
    const { path } = new FileGroupStore(directory);
    return {
      open: () => new FileGroupStore(directory, { compactAfterBytes }),
      damage: async () => writeFile(path, (await readFile(path, 'utf8')).replace('"one",7', '"one",3')),
      dispose,
    };
  },
});

describe('MemoryGroupStore contract', () => {
  testContract(groupStoreContract(memory));
});

describe('FileGroupStore contract', () => {
  testContract(groupStoreContract(file(Number.POSITIVE_INFINITY)));
});

describe('FileGroupStore contract with constant compaction', () => {
  testContract(groupStoreContract(file(0)));
});

const STATE_READ = 'returns a copy of the states from open()';
const STATE_SAVED = 'copies the states passed to save()';
const ANOTHER_IP = 'rejects a different node id with STORE_MISMATCH, and still opens for the owner';
const SECOND_STORE = 'rejects a second instance with STORE_IN_USE';
const DAMAGE = 'rejects corrupt data with STORE_CORRUPT on every open()';
const EACH = 'reads back the state of each group';
const LAST = 'the last save of each group wins';
const FIELDS = 'a save replaces every field';
const NAMES = 'distinguishes arbitrary group names of up to 256 characters';
const HUNDRED = 'keeps the last of 100 sequential saves';
const MANY = 'stores 10,000 groups';
const OVERLAP = 'applies concurrent saves in call order';

/** Deliberate store bugs, each with the contract test cases that must detect it. */
const faults = {
  'forgets voteFor': [EACH, LAST, 'preserves special characters in a vote'],
  'forgets learner': [EACH],
  'keeps a learner field that a later save omits': [LAST],
  'rounds promisedMs': ['preserves fractional milliseconds'],
  'truncates terms to 32 bits': ['preserves the largest safe integer as a term'],
  'supports only ASCII': ['preserves special characters in a vote', NAMES],
  'treats a state of zeros as empty': ['distinguishes a state of zeros from an empty store'],
  'returns a group although it is empty': [
    'open() returns null for an empty store',
    'stays empty when opened and closed without a save',
  ],
  'keeps only one group of a save': [EACH, MANY],
  'forgets the groups that a save does not name': [LAST, 'saving an empty map changes nothing'],
  'deletes all groups when an empty map is saved': ['saving an empty map changes nothing'],
  'keeps the first save of a group': [LAST, FIELDS, HUNDRED],
  'loses every hundredth save': [HUNDRED, 'keeps the latest state of each group after 1,000 saves'],
  'cuts names to 255 characters': [NAMES],
  'converts names to lower case': [NAMES],
  'loses names that Object.prototype also has': [NAMES],
  'holds at most 9,999 groups': [MANY],
  'reorders overlapping saves': [OVERLAP],
  'drops a save that overlaps another': [OVERLAP],
  'keeps the object passed to save() without copying it': [STATE_SAVED, STATE_READ],
  'copies its input too late': [STATE_SAVED],
  'returns its internal state object': [STATE_READ],
  'returns nothing when corrupt': [DAMAGE],
  'reports corruption only once': [DAMAGE],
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
  'fails to close twice': ['close() is idempotent and allowed before open()'],
  'cannot be reopened': ['a reopened store keeps its state and can save again'],
  'uses one location for all stores': ['stores at different locations are independent'],
} as const;
type Fault = keyof typeof faults;

/** The persisted contents of one store. */
interface Disk {
  states: Map<string, StoredState>;
  saves: number;
  isDamaged: boolean;
  ip: string | null;
  holder: object | null;
}

function emptyDisk(): Disk {
  return { states: new Map(), saves: 0, isDamaged: false, ip: null, holder: null };
}

/** A store that is correct except for one deliberate bug. */
class FaultyStore implements GroupStore {
  readonly durable: boolean = true;
  readonly #disk: Disk;
  readonly #fault: Fault | null;
  #saving: Promise<void> = Promise.resolve();
  #underWay = 0;
  #closed = false;

  constructor(disk: Disk, fault: Fault | null) {
    this.#disk = disk;
    this.#fault = fault;
  }

  async open(ip: string): Promise<ReadonlyMap<string, StoredState>> {
    const [disk, fault] = [this.#disk, this.#fault];
    if (disk.holder !== null && fault !== 'lets two instances open it at once')
      throw new RaftError('STORE_IN_USE', 'in use');
    if (fault === 'cannot be reopened' && this.#closed)
      throw new RaftError('STORE_FAILED', 'closed for good');
    disk.holder = this;
    try {
      return this.#read(ip);
    } catch (error) {
      if (fault !== 'stays locked after rejecting a node id') disk.holder = null;
      throw error;
    }
  }

  #read(ip: string): ReadonlyMap<string, StoredState> {
    const [disk, fault] = [this.#disk, this.#fault];
    if (disk.isDamaged) {
      if (fault === 'returns nothing when corrupt') return new Map();
      if (fault === 'reports corruption only once') disk.isDamaged = false;
      throw new RaftError('STORE_CORRUPT', 'damaged');
    }
    if (fault !== 'ignores the node id' && disk.ip !== null && disk.ip !== ip)
      throw new RaftError('STORE_MISMATCH', 'of another');
    disk.ip = ip;
    if (
      fault === 'keeps the object passed to save() without copying it' ||
      fault === 'returns its internal state object'
    )
      return disk.states;
    const read = structuredClone(disk.states);
    if (fault === 'returns a group although it is empty' && read.size === 0)
      read.set('', { term: 0, voteFor: null, promisedMs: 0 });
    if (fault !== 'treats a state of zeros as empty') return read;
    return new Map([...read].filter(([, { term }]) => term > 0));
  }

  save(states: ReadonlyMap<string, StoredState>): Promise<void> {
    const fault = this.#fault;
    const isByReference =
      fault === 'keeps the object passed to save() without copying it' ||
      fault === 'copies its input too late';
    const own = isByReference ? states : structuredClone(states);
    if (fault === 'drops a save that overlaps another' && this.#underWay > 0) return Promise.resolve();
    this.#underWay += 1;
    const former = fault === 'reorders overlapping saves' ? this.#later(states) : this.#saving;
    this.#saving = former.then(() => {
      this.#underWay -= 1;
      this.#put(own);
    });
    return this.#saving;
  }

  /**
   * Delays a save in proportion to its number of groups, so that a small save can overtake an earlier, larger
   * save.
   */
  async #later({ size }: ReadonlyMap<string, StoredState>): Promise<void> {
    if (this.#underWay > 1 || size === 20) for (let turns = 0; turns < size; turns += 1) await null;
  }

  #put(states: ReadonlyMap<string, StoredState>): void {
    const [disk, fault] = [this.#disk, this.#fault];
    disk.saves += 1;
    if (fault === 'loses every hundredth save' && disk.saves % 100 === 0) return;
    const isReset =
      fault === 'forgets the groups that a save does not name' ||
      (fault === 'deletes all groups when an empty map is saved' && states.size === 0);
    if (isReset) disk.states = new Map();
    for (const [name, state] of states) {
      const kept = this.#nameOf(name);
      if (fault === 'keeps the first save of a group' && disk.states.has(kept)) continue;
      if (fault === 'holds at most 9,999 groups' && disk.states.size === 9_999) continue;
      if (fault === 'loses names that Object.prototype also has' && kept in {}) continue;
      disk.states.set(kept, this.#bend(state, disk.states.get(kept)));
      if (fault === 'keeps only one group of a save') break;
    }
  }

  #nameOf(name: string): string {
    switch (this.#fault) {
      case 'cuts names to 255 characters':
        return name.slice(0, 255);
      case 'converts names to lower case':
        return name.toLowerCase();
      case 'supports only ASCII':
        return name.replace(/[^\x20-\x7e]/g, '?');
      default:
        return name;
    }
  }

  #bend(state: StoredState, former: StoredState | undefined): StoredState {
    const { learner: _, ...others } = state;
    switch (this.#fault) {
      case 'forgets voteFor':
        return { ...state, voteFor: null };
      case 'forgets learner':
        return others;
      case 'keeps a learner field that a later save omits':
        return { ...former, ...state };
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

function harnessOf(fault: Fault | null): StoreHarness<GroupStore> {
  const shared = emptyDisk();
  return {
    create: async () => {
      const disk = fault === 'uses one location for all stores' ? shared : emptyDisk();
      return {
        open: () => new FaultyStore(disk, fault),
        damage: async () => {
          disk.isDamaged = true;
        },
        dispose: async () => {},
      };
    },
  };
}

describe('the group store contract', () => {
  testAgainstFaultyStores(faults, (fault) => groupStoreContract(harnessOf(fault)));

  it('reports the expected and actual values when a case fails', async () => {
    const failed = groupStoreContract(harnessOf('forgets voteFor')).find(({ name }) => name === EACH);
    await expect(failed?.run()).rejects.toThrow(
      'expected {"term":7,"voteFor":"b:1","promisedMs":500} after 1 saves and a close, for group "one", read {"term":7,"voteFor":null,"promisedMs":500}',
    );
  });
});
