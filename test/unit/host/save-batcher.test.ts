import { RaftError, type StoredState } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { SaveBatcher } from '../../../src/host/save-batcher.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { TestGroupStore } from '../../support/virtual/host-cluster.ts';

forbidUnhandledRejections();

const state = (term: number): StoredState => ({ term, voteFor: null, promisedMs: 0 });

/** Returns the groups and terms in each write. */
function written({ writes }: TestGroupStore): readonly string[] {
  return writes.map((states) => [...states].map(([group, { term }]) => `${group} ${term}`).join(', '));
}

/** Returns a batcher whose first write is hanging. */
async function writing() {
  const store = new TestGroupStore();
  const saveBatcher = new SaveBatcher(store);
  store.hangs = true;
  const first = saveBatcher.save('a', state(1));
  await settle();
  return { store, saveBatcher, first };
}

describe('SaveBatcher', () => {
  test('combines the saves of one event loop iteration into one write', async () => {
    const store = new TestGroupStore();
    const saveBatcher = new SaveBatcher(store);
    await Promise.all([
      saveBatcher.save('a', state(1)),
      saveBatcher.save('b', state(2)),
      saveBatcher.save('c', state(3)),
    ]);
    expect(written(store)).toEqual(['a 1, b 2, c 3']);
  });

  test('batches the saves that arrive during a write into the next write', async () => {
    const { store, saveBatcher, first } = await writing();
    const later = [saveBatcher.save('b', state(2))];
    await settle();
    later.push(saveBatcher.save('c', state(3)));
    await settle();
    expect(written(store)).toEqual(['a 1']);
    store.release();
    await Promise.all([first, ...later]);
    expect(written(store)).toEqual(['a 1', 'b 2, c 3']);
    await saveBatcher.save('a', state(4));
    expect(written(store).at(-1)).toBe('a 4');
  });

  test('resolves a save only after the batch containing that save is durable', async () => {
    const { store, saveBatcher, first } = await writing();
    const second = saveBatcher.save('b', state(2));
    expect([await outcome(first), await outcome(second)]).toEqual(['pending', 'pending']);
    store.release();
    store.hangs = true;
    expect([await outcome(first), await outcome(second)]).toEqual(['resolved', 'pending']);
    store.release();
    expect(await outcome(second)).toBe('resolved');
  });
});

describe('when a batched write fails', () => {
  test.each([
    ['rejects', false],
    ['throws synchronously', true],
  ])('every save in the batch rejects with STORE_FAILED (the store %s)', async (_, throws) => {
    const store = new TestGroupStore();
    const saveBatcher = new SaveBatcher(store);
    const cause = new Error('the disk is full');
    Object.assign(store, { saveFault: cause, throws });
    const saves = await Promise.allSettled([
      saveBatcher.save('a', state(1)),
      saveBatcher.save('b', state(2)),
    ]);
    for (const save of saves)
      expect(save).toMatchObject({ status: 'rejected', reason: { code: 'STORE_FAILED', cause } });
  });

  test('a RaftError from the store reaches the caller unchanged', async () => {
    const store = new TestGroupStore();
    store.saveFault = new RaftError('STORE_CORRUPT', 'what is this?');
    await expect(new SaveBatcher(store).save('a', state(1))).rejects.toBe(store.saveFault);
  });

  test('the next batch is still written', async () => {
    const { store, saveBatcher, first } = await writing();
    const second = saveBatcher.save('b', state(2));
    store.fail(new Error('once'));
    await expect(first).rejects.toThrow('once');
    await second;
    expect(store.states).toEqual(new Map([['b', state(2)]]));
  });
});
