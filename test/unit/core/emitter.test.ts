import type { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { Emitter } from '../../../src/core/emitter.ts';

interface Events {
  told: (...args: unknown[]) => void;
  error: (error: RaftError) => void;
}

/** Returns a new emitter, and a list that collects the errors it emits. */
function emitter(): { readonly it: Emitter<Events>; readonly errors: RaftError[] } {
  const it = new Emitter<Events>();
  const errors: RaftError[] = [];
  it.on('error', (error) => errors.push(error));
  return { it, errors };
}

describe('an emitter', () => {
  test('returns true from emit() only if the event has listeners', () => {
    const { it } = emitter();
    expect(it.emit('told')).toBe(false);
    it.on('told', () => {});
    expect(it.emit('told')).toBe(true);
  });

  test('passes all arguments to a listener, with the emitter as `this`', () => {
    const { it } = emitter();
    const heard: unknown[] = [];
    it.on('told', function (this: unknown, ...args: unknown[]) {
      heard.push(this, ...args);
    });
    it.emit('told', 1, 'two');
    expect(heard).toEqual([it, 1, 'two']);
  });

  test('calls a `once` listener once, and other listeners every time', () => {
    const { it } = emitter();
    const heard: string[] = [];
    it.once('told', () => heard.push('once'));
    it.on('told', () => heard.push('on'));
    it.emit('told');
    it.emit('told');
    expect(heard).toEqual(['once', 'on', 'on']);
    expect(it.listenerCount('told')).toBe(1);
  });

  test.each([null, undefined, 1, 'text', {}, Object.fromEntries([['then', 'no function']])])(
    'reports no error for a listener that returns %j',
    (answer) => {
      const { it, errors } = emitter();
      it.on('told', (() => answer) as () => void);
      it.emit('told');
      expect(errors).toEqual([]);
    },
  );

  test('emits LISTENER_FAILED when a listener throws or rejects', async () => {
    const { it, errors } = emitter();
    const cause = new Error('oh');
    it.on('told', () => {
      throw cause;
    });
    it.on('told', (() => Promise.reject(cause)) as unknown as () => void);
    it.emit('told');
    await Promise.resolve();
    expect(errors).toMatchObject([
      { code: 'LISTENER_FAILED', cause },
      { code: 'LISTENER_FAILED', cause },
    ]);
    expect(errors[0]?.message).toContain('told');
  });

  test('ignores exceptions from an `error` listener', async () => {
    const { it, errors } = emitter();
    it.on('error', () => {
      throw new Error('again');
    });
    it.on('error', (() => Promise.reject(new Error('later'))) as unknown as () => void);
    it.on('told', () => {
      throw new Error('oh');
    });
    it.emit('told');
    await Promise.resolve();
    expect(errors).toHaveLength(1);
  });
});
