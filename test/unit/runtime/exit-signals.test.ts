import { EventEmitter } from 'node:events';
import { MemoryNetwork, MemoryStore, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ExitSignals } from '../../../src/runtime/process/exit-signals.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { gate } from '../../support/promises.ts';

// Reset the handlers that all copies of the package share.
beforeEach(() => void vi.stubGlobal(Symbol.for('raftbeat: exits by signal'), undefined));

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

/** Returns a fake process with two nodes. It records each node that stops and each attempt to exit. */
function newProcess({ pid = 7 } = {}) {
  const done: string[] = [];
  // Keep the real `nextTick`, because the test runner may use and restore it while the fake process is
  // installed.
  const { getBuiltinModule, nextTick } = process;
  const fake = Object.assign(new EventEmitter(), {
    pid,
    getBuiltinModule,
    nextTick,
    kill: (_: number, signal: string) =>
      void done.push(fake.listenerCount(signal) === 0 ? `ended by ${signal}` : 'not ended'),
    exit: (code: number) => void done.push(`exit ${code}`),
  });
  const real = { process, setTimeout };
  const installFake = (): void => {
    vi.stubGlobal('process', fake);
    vi.stubGlobal('setTimeout', (run: () => void, ms: number) => {
      if (ms !== 1_000) return void real.setTimeout(run, ms);
      done.push(`after ${ms} ms`);
      run();
    });
  };
  // Restore the real globals before the test runner resumes.
  const restoreGlobals = (): void => {
    vi.stubGlobal('process', real.process);
    vi.stubGlobal('setTimeout', real.setTimeout);
  };
  installFake();
  const nodes = ['a', 'b'].map((name) => {
    const stop = async () => {
      signals.unlisten();
      await null;
      done.push(`${name} stopped`);
      if (name === 'a') throw new Error('its store failed');
    };
    const signals: ExitSignals = new ExitSignals(['SIGTERM'], stop, () => {});
    signals.listen();
    return signals;
  });
  restoreGlobals();
  /** Sends the signal, waits for its effects, and returns them. */
  const signal = async () => {
    installFake();
    fake.emit('SIGTERM', 'SIGTERM');
    for (let turn = 0; turn < 20; turn++) await null;
    restoreGlobals();
    return done.splice(0);
  };
  return { fake, nodes, signal };
}

type FakeProcess = ReturnType<typeof newProcess>['fake'];

const countedBySignalExit = { count: 1 };
const signalExit3 = (fake: FakeProcess): void => {
  Object.assign(fake, { __signal_exit_emitter__: countedBySignalExit });
  fake.on('SIGTERM', () => {});
};
const signalExit4 = (fake: FakeProcess): void => {
  vi.stubGlobal(Symbol.for('signal-exit emitter'), countedBySignalExit);
  fake.on('SIGTERM', () => {});
};

const ENDED = ['ended by SIGTERM'];
const FORCED = ['not ended', 'after 1000 ms', 'exit 143'];

test.each<[others: string, process: string, then: readonly string[], add: (fake: FakeProcess) => unknown]>([
  ['no other listener', 'ends', ENDED, () => {}],
  ['an `on` listener', 'keeps running', [], (fake) => fake.on('SIGTERM', () => {})],
  ['a `once` listener', 'keeps running', [], (fake) => fake.once('SIGTERM', () => {})],
  [
    'a prepended `once` listener',
    'keeps running',
    [],
    (fake) => fake.prependOnceListener('SIGTERM', () => {}),
  ],
  [
    'only a SIGINT listener that has since been removed',
    'ends',
    ENDED,
    (fake) => fake.once('SIGINT', () => {}).emit('SIGINT'),
  ],
  ['signal-exit 3', 'ends', FORCED, signalExit3],
  ['signal-exit 4', 'ends', FORCED, signalExit4],
  ['two versions of signal-exit', 'ends', FORCED, (fake) => [signalExit3(fake), signalExit4(fake)]],
  [
    'signal-exit and another listener',
    'keeps running',
    [],
    (fake) => signalExit4(fake.on('SIGTERM', () => {})),
  ],
])(
  'when a process with %s receives SIGTERM, the nodes stop and the process %s',
  async (_, _process, then, add) => {
    const { fake, signal } = newProcess();
    add(fake);
    expect(await signal()).toEqual(['a stopped', 'b stopped', ...then]);
  },
);

test('after SIGTERM has stopped the nodes, a second SIGTERM ends the process', async () => {
  const { fake, signal } = newProcess();
  fake.prependOnceListener('SIGTERM', () => {});
  expect(await signal()).toEqual(['a stopped', 'b stopped']);
  expect(await signal()).toEqual(ENDED);
});

test('the signal listeners are removed when the last node stops', async () => {
  const { fake, nodes } = newProcess();
  nodes[0]?.unlisten();
  expect(fake.listenerCount('SIGTERM')).toBe(1);
  nodes[1]?.unlisten();
  expect(fake.eventNames()).toEqual([]);
});

test('when a process with PID 1 receives a signal, its exit code is 128 plus the signal number', async () => {
  expect(await newProcess({ pid: 1 }).signal()).toEqual(['a stopped', 'b stopped', 'exit 143']);
});

test('when the signal cannot be re-raised, as on Windows, the exit code is 128 plus its number', async () => {
  const { fake, signal } = newProcess();
  fake.kill = () => {
    throw Object.assign(new Error('kill ENOSYS'), { code: 'ENOSYS' });
  };
  expect(await signal()).toEqual(['a stopped', 'b stopped', 'exit 143']);
});

test.each([
  ['linux', 'kill -9 7'],
  ['win32', 'taskkill /F /PID 7'],
])('on %s, a repeated signal suggests `%s`', (platform, command) => {
  const print = vi.spyOn(console, 'error').mockReturnValue();
  const { fake } = newProcess();
  let now = 0;
  const owner = { clock: { now: () => now }, label: () => 'c', awaited: () => 'its store' };
  const real = process;
  vi.stubGlobal('process', Object.assign(fake, { platform }));
  new ExitSignals(
    ['SIGINT'],
    () => gate().shut,
    () => {},
    owner,
  ).listen();
  for (now of [0, 1_000]) fake.emit('SIGINT', 'SIGINT');
  vi.stubGlobal('process', real);
  expect(print.mock.calls).toEqual([[expect.stringContaining(`run \`${command}\``)]]);
});

test('the error of a failed shutdown keeps its cause', async () => {
  const { fake } = newProcess();
  const cause = new Error('the socket is stuck');
  const real = process;
  const reported = new Promise((resolve) => {
    vi.stubGlobal(
      'process',
      fake.on('SIGINT', () => {}),
    );
    new ExitSignals(['SIGINT'], () => Promise.reject(cause), resolve).listen();
    fake.emit('SIGINT', 'SIGINT');
    vi.stubGlobal('process', real);
  });
  expect(await reported).toMatchObject({ code: 'INTERNAL', cause });
});

/** Starts a node with stopOnSignals, and replaces `process.kill` with a spy. */
async function listening() {
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
  const node = new RaftNode({ ip: 'a', stopOnSignals: ['SIGUSR2'] });
  await node.start();
  return { kill, node };
}

test('stopOnSignals re-raises the received signal after the node has stopped', async () => {
  const { kill, node } = await listening();
  const wasRunning: boolean[] = [];
  kill.mockImplementation(() => {
    wasRunning.push(node.metrics().isRunning);
    return true;
  });
  process.emit('SIGUSR2', 'SIGUSR2');
  expect(kill).not.toHaveBeenCalled();
  await vi.waitUntil(() => kill.mock.calls.length > 0, PATIENCE_MS);
  expect(kill.mock.calls).toEqual([[process.pid, 'SIGUSR2']]);
  expect(wasRunning).toEqual([false]);
});

test.each([
  ['node', (options: object) => new RaftNode({ ip: 'a', ...options })],
  ['host', (options: object) => new RaftHost({ ip: 'a', ...options })],
])('a %s listens for exit signals only between start() and stop()', async (_, make) => {
  const listeners = (): number[] => ['SIGTERM', 'SIGINT'].map((name) => process.listenerCount(name));
  const before = listeners();
  const one = make({ stopOnSignals: true });
  expect(listeners()).toEqual(before);
  for (const _ of ['first', 'second']) {
    await Promise.all([one.start(), one.start()]);
    expect(listeners()).toEqual(before.map((count) => count + 1));
    await Promise.all([one.stop(), one.stop()]);
    expect(listeners()).toEqual(before);
  }
});

test.each([
  ['node', RaftNode],
  ['host', RaftHost],
])('a %s reports a failed shutdown before the process ends', async (_, Raft) => {
  const printed = vi.spyOn(console, 'error').mockReturnValue();
  const transport = new MemoryNetwork().transport();
  vi.spyOn(transport, 'stop').mockRejectedValue(new Error('the socket is stuck'));
  await new Raft({ ip: 'a', members: ['a'], transport, stopOnSignals: ['SIGUSR2'] }).start();
  const printedAtExit = new Promise((resolve) =>
    vi.spyOn(process, 'kill').mockImplementation(() => {
      resolve([...printed.mock.calls]);
      return true;
    }),
  );
  process.emit('SIGUSR2', 'SIGUSR2');
  expect(await printedAtExit).toEqual([
    [expect.stringContaining('INTERNAL: the shutdown after SIGUSR2 failed: the socket is stuck')],
  ]);
});

test('`stopOnSignals` is off by default, and is rejected in a runtime without the `process` global', async () => {
  const before = process.listenerCount('SIGTERM');
  const node = new RaftNode({ ip: 'a' });
  await node.start();
  expect(process.listenerCount('SIGTERM')).toBe(before);
  await node.stop();
  const make = (stopOnSignals: boolean) => () =>
    new RaftNode({ ip: 'a', store: new MemoryStore(), stopOnSignals });
  vi.stubGlobal('process', undefined);
  expect(make(true)).toThrow('stopOnSignals: expected false');
  expect(make(false)).not.toThrow();
  vi.unstubAllGlobals();
});

test('stopOnSignals is rejected in a worker thread', () => {
  vi.spyOn(process, 'getBuiltinModule').mockReturnValue({ isMainThread: false });
  const make = (stopOnSignals: boolean) => () => new RaftNode({ ip: 'a', stopOnSignals });
  expect(make(true)).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
  expect(make(true)).toThrow(
    /stopOnSignals.*worker thread.*SIGTERM.*SIGINT.*stopOnSignals: false only in the worker/,
  );
  expect(make(false)).not.toThrow();
});

test('the error for a worker thread says that a build must not start raftbeat, before it offers a remedy', () => {
  // SvelteKit prerenders in a worker thread. With `stopOnSignals: false`, the build would lead and run jobs.
  vi.spyOn(process, 'getBuiltinModule').mockReturnValue({ isMainThread: false });
  expect(() => new RaftNode({ ip: 'a', stopOnSignals: true })).toThrow(
    /build must not start raftbeat.*frameworks\.md.*stopOnSignals: false/,
  );
});

test('when start() fails, no signal listener remains on the process', async () => {
  const before = process.listenerCount('SIGTERM');
  const store = {
    durable: false,
    open: () => Promise.reject(new Error('no disk')),
    save: async () => {},
    close: async () => {},
  };
  const node = new RaftNode({ ip: 'a', store, stopOnSignals: ['SIGTERM'] });
  await expect(node.start()).rejects.toThrow('no disk');
  expect(process.listenerCount('SIGTERM')).toBe(before);
});

test.each([[['SIGKILL']], [['SIGSTOP']], [['-SIGTERM']], [['SIGTERM-']], [['']], [7], ['SIGTERM']])(
  'RaftNode rejects %j as the `stopOnSignals` option',
  (stopOnSignals) => {
    expect(() => new RaftNode({ ip: 'a', stopOnSignals: stopOnSignals as never })).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(/^stopOnSignals: /) }),
    );
  },
);
