import { EventEmitter } from 'node:events';
import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { gate } from '../../support/promises.ts';
import { TestStore } from '../../support/virtual/store.ts';
import { World } from '../../support/virtual/time.ts';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

/** Replaces the signals of the process. The application handles them too, so the process does not exit. */
function setUp() {
  const signals = new EventEmitter().on('SIGINT', () => {}).on('SIGTERM', () => {});
  vi.stubGlobal(Symbol.for('raftbeat: exits by signal'), undefined);
  for (const method of ['on', 'off', 'listeners'] as const)
    vi.spyOn(process, method).mockImplementation(signals[method].bind(signals) as never);
  const print = vi.spyOn(console, 'error').mockReturnValue();
  const world = new World();
  const options = { clock: world.host(), stopOnSignals: true, leaderTimeoutMs: 1_000, handoverMs: 60_000 };
  /** Sends a signal after `ms`, and returns what it printed. */
  const signalAfter = async (ms: number, name = 'SIGINT'): Promise<readonly string[]> => {
    await world.advance(ms);
    print.mockClear();
    signals.emit(name, name);
    return print.mock.calls.map(([line]) => line);
  };
  return { world, options, signalAfter };
}

type Options = ReturnType<typeof setUp>['options'];

describe.each([
  ['node', (options: Options) => new RaftNode({ ip: 'web', ...options })],
  ['host', (options: Options) => new RaftHost({ ip: 'web', ...options })],
  ['replica', (options: Options) => new Replica({ label: 'web', record: new MemoryRecord(), ...options })],
])('during the shutdown of a %s', (_kind, create) => {
  async function start() {
    const setup = setUp();
    const service = create(setup.options);
    const raft = service instanceof RaftHost ? service.group('eu') : service;
    await service.start();
    await setup.world.settle(raft.elect(), 5_000);
    return { ...setup, service, raft };
  }

  test('the first signal is not taken for a repeat, even if the process is paused while handling it', async () => {
    const { options, signalAfter } = await start();
    let now = options.clock.now();
    vi.spyOn(options.clock, 'now').mockImplementation(() => (now += 3_000));
    expect(await signalAfter(0)).not.toContainEqual(expect.stringContaining('is ignored'));
  });

  test('the first signal that comes a second after the first says what it waits for, and how to end it', async () => {
    const { world, service, raft, signalAfter } = await start();
    for (const _shutdown of ['first', 'second']) {
      const step = gate();
      void raft.whileLeader(() => step.shut, { name: 'poll' });
      expect([await signalAfter(1, 'SIGTERM'), await signalAfter(0), await signalAfter(999)]).toEqual([
        [],
        [],
        [],
      ]);
      expect(await signalAfter(1)).toEqual([
        expect.stringMatching(
          `^raftbeat web: STOP_DELAYED: SIGINT .* waiting for the whileLeader job "poll".*(kill -9|taskkill /F /PID) ${process.pid}`,
        ),
      ]);
      expect([await signalAfter(0), await signalAfter(5_000)]).toEqual([[], []]);
      step.open();
      await world.settle(service.stop(), 5_000);
      await service.start();
      await world.settle(raft.elect(), 5_000);
    }
  });

  test.each([{}, { runLeaseMs: 10_000 }])('a repeated signal names a scheduled run (%j)', async (lease) => {
    const { raft, options, signalAfter } = await start();
    const record = new MemoryRecord();
    void schedule(raft, { name: 'report', cron: '* * * * * *', record, ...lease }, () => gate().shut);
    await signalAfter(5_000);
    expect(await signalAfter(options.leaderTimeoutMs)).toEqual([
      expect.stringMatching(/for schedule "(eu\/)?report"/),
    ]);
  });
});

test('a repeated signal names a store that does not close', async () => {
  const { options, signalAfter } = setUp();
  const store = Object.assign(new TestStore(), { closeGate: gate().shut });
  await new RaftNode({ ip: 'web', store, ...options }).start();
  await signalAfter(0);
  expect(await signalAfter(1_000)).toEqual([expect.stringContaining('waiting for its store.')]);
});
