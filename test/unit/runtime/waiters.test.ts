import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { Waiters } from '../../../src/runtime/waiters.ts';

/** A signal that counts its listeners. */
function counted() {
  const aborter = new AbortController();
  const { signal } = aborter;
  const listening = new Set<unknown>();
  const add = signal.addEventListener.bind(signal);
  const remove = signal.removeEventListener.bind(signal);
  signal.addEventListener = (type: string, listener: never, options?: never) => {
    listening.add(listener);
    add(type, listener, options);
  };
  signal.removeEventListener = (type: string, listener: never, options?: never) => {
    if (type === 'abort') listening.delete(listener);
    remove(type, listener, options);
  };
  return { aborter, signal, listening };
}

describe('promises from Waiters.next()', () => {
  test('all resolve with the next value, and ignore later values', async () => {
    const waiters = new Waiters<number>();
    const both = [waiters.next(), waiters.next()];
    waiters.resolveAll(1);
    waiters.resolveAll(2);
    expect(await Promise.all(both)).toEqual([1, 1]);
  });

  test('reject if an error arrives before the next value', async () => {
    const waiters = new Waiters<number>();
    const waiting = waiters.next();
    const error = new RaftError('NOT_RUNNING', 'stopped');
    waiters.rejectAll(error);
    waiters.resolveAll(1);
    await expect(waiting).rejects.toBe(error);
  });

  test('reject when the signal is aborted, with the abort reason as the cause', async () => {
    const waiters = new Waiters<number>();
    const { aborter, signal, listening } = counted();
    const waiting = waiters.next(signal);
    expect(listening.size).toBe(1);
    aborter.abort('enough');
    await expect(waiting).rejects.toMatchObject({ code: 'ABORTED', cause: 'enough' });
    expect(listening.size).toBe(0);
  });

  test('reject immediately if the signal is already aborted', async () => {
    const waiting = new Waiters<number>().next(AbortSignal.abort('enough'));
    await expect(waiting).rejects.toMatchObject({ code: 'ABORTED', cause: 'enough' });
  });

  test.each(['value', 'error'])('remove their abort listener after they settle (%s)', async (what) => {
    const waiters = new Waiters<number>();
    const { signal, listening } = counted();
    const waiting = waiters.next(signal);
    waiting.catch(() => {});
    if (what === 'value') waiters.resolveAll(1);
    else waiters.rejectAll(new RaftError('NOT_RUNNING', 'stopped'));
    await Promise.allSettled([waiting]);
    expect(listening.size).toBe(0);
  });
});
