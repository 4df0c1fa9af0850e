// These tests run on a fake clock, without sockets or files. `from-env.test.ts` has the tests with a real
// port and store.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Clock, MemoryStore, RaftError, type RaftWarning } from 'raftbeat';
import { type EnvOptions, fromEnv } from 'raftbeat/env';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { World } from '../../support/virtual/time.ts';

const STORE_IN_USE = new RaftError('STORE_IN_USE', 'the store is locked');
const PORT_IN_USE = new RaftError('UNREACHABLE', 'cannot listen', { cause: { code: 'EADDRINUSE' } });

afterEach(() => void vi.unstubAllEnvs());

/** Starts a single node. Its first `failures` attempts to open the store fail with `error`. */
async function start(error: Error, failures: number, options: EnvOptions = {}) {
  let now = 0;
  const timers = new Set<() => void>();
  const clock: Clock = {
    now: () => now,
    wallNow: () => now,
    setTimer(run) {
      timers.add(run);
      return () => timers.delete(run);
    },
    afterMail() {},
  };
  const store = new MemoryStore();
  const open = vi.spyOn(store, 'open');
  for (let count = 0; count < failures; count++) open.mockRejectedValueOnce(error);
  const node = fromEnv({ stopOnSignals: false, clock, store, ...options });
  cleanups.push(() => node.stop());
  const worker = {
    node,
    outcome: 'waiting',
    warnings: [] as RaftWarning[],
    /** Sets the clock, and fires all pending timers. */
    async retryAt(ms: number): Promise<string> {
      now = ms;
      for (const run of [...timers]) if (timers.delete(run)) run();
      await nextTurn();
      return worker.outcome;
    },
  };
  node.on('warning', (warning) => worker.warnings.push(warning));
  node.start().then(
    () => Object.assign(worker, { outcome: 'started' }),
    ({ code }) => Object.assign(worker, { outcome: code }),
  );
  await nextTurn();
  return worker;
}

describe('under pm2, start()', () => {
  const startWorker: typeof start = (...args) => {
    vi.stubEnv('NODE_APP_INSTANCE', '2');
    return start(...args);
  };

  test.each([
    ['store', STORE_IN_USE],
    ['port', PORT_IN_USE],
  ])('retries while the %s is in use, and warns once', async (_, error) => {
    const worker = await startWorker(error, 2);
    expect(worker.warnings.at(-1)?.code).toBe('START_DELAYED');
    expect([await worker.retryAt(100), await worker.retryAt(200)]).toEqual(['waiting', 'started']);
    const message = `^waiting up to 60 s .*${error.message}.*pm2 reload.*a list in RAFTBEAT_MEMBERS, or replicas$`;
    expect(worker.warnings.filter(({ code }) => code === 'START_DELAYED')).toEqual([
      { code: 'START_DELAYED', message: expect.stringMatching(message) },
    ]);
  });

  test('fails if the store is still in use after `handoverMs` plus one minute', async () => {
    const worker = await startWorker(STORE_IN_USE, 9, { handoverMs: 5_000 });
    expect([await worker.retryAt(64_999), await worker.retryAt(65_000)]).toEqual(['waiting', 'STORE_IN_USE']);
  });

  test('stops retrying when stop() is called', async () => {
    const worker = await startWorker(STORE_IN_USE, 1);
    await worker.node.stop();
    expect(await worker.retryAt(100)).toBe('NOT_RUNNING');
  });

  test('fails at once for an error that waiting cannot fix', async () => {
    const worker = await startWorker(new RaftError('STORE_CORRUPT', 'bad checksum'), 1);
    expect(worker.outcome).toBe('STORE_CORRUPT');
  });
});

test('outside pm2, a node with a member list fails at once if the store is in use', async () => {
  vi.stubEnv('NODE_APP_INSTANCE', undefined);
  expect((await start(STORE_IN_USE, 1, { ip: 'a', members: ['a'] })).outcome).toBe('STORE_IN_USE');
});

describe('a single development node', () => {
  test('says that it waits for the old process, and then runs the jobs that were registered', async () => {
    const world = new World();
    const worker = await start(STORE_IN_USE, 50, { clock: world.host() });
    const job = vi.fn();
    void worker.node.whileLeader(job);
    expect(worker.warnings.at(-1)?.message).toMatch(/^waiting up to 7 s .* file watcher/);
    await world.advance(4_000);
    expect(worker.outcome).toBe('waiting');
    await world.advance(20_000);
    await world.settle(worker.node.stop(), 10_000);
    expect(job).toHaveBeenCalledOnce();
  });

  test('fails soon after the old process should have finished its handover', async () => {
    const worker = await start(STORE_IN_USE, 9, { handoverMs: 20_000 });
    expect([await worker.retryAt(21_999), await worker.retryAt(22_000)]).toEqual(['waiting', 'STORE_IN_USE']);
  });
});

test('start() emits the warnings that fromEnv collected about environment variables', async () => {
  vi.stubEnv('RAFTBEAT_MEMBER', 'a:1');
  const { warnings } = await start(STORE_IN_USE, 0);
  expect(warnings.slice(0, 2).map(({ code }) => code)).toEqual(['UNKNOWN_OPTION', 'NO_MEMBERS']);
});

test('an error from fromEnv lists any ignored variables, and keeps its cause', () => {
  vi.stubEnv('RAFTBEAT_MEMBERS', '127.0.0.1:1').stubEnv('RAFTBEAT_SECRET_FILE', 'no/such/file');
  expect(() => fromEnv()).toThrow(/file'$/);
  vi.stubEnv('RAFTBEAT_SECERT', 'x').stubEnv('RAFTBEAT_TIMEOUT', '1');
  expect(() => fromEnv()).toThrow(
    expect.objectContaining({
      message: expect.stringMatching(/Note: ignoring .*RAFTBEAT_SECERT.*; ignoring .*RAFTBEAT_TIMEOUT /),
      cause: expect.objectContaining({ code: 'ENOENT' }),
    }),
  );
});
