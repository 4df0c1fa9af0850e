import { RaftError, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { startJobs } from 'raftbeat/jobs';
import { inMemory, Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { type ProcessOptions, ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';
import { World } from '../../support/virtual/time.ts';

const HEARTBEAT = TIMEOUT / 5;

/** Starts a replica with one job, and gives it the time to become the leader. */
async function start(answer: boolean, options: ProcessOptions = {}, world = new ReplicaCluster()) {
  const mayLead = vi.fn(() => answer);
  const process = world.start({ mayLead, ...options });
  const { replica } = process;
  const signals: AbortSignal[] = [];
  const errors: RaftError[] = [];
  replica.on('error', (error) => errors.push(error));
  void replica.whileLeader(({ signal }) => signals.push(signal));
  await world.run(2 * TIMEOUT);
  return { world, process, replica, mayLead, signals, errors };
}

function newLog() {
  const lines: string[] = [];
  const log = (_: object, line: string) => void lines.push(line);
  return { lines, logger: { info: log, warn: log, error: log } };
}

function badOption(message: RegExp) {
  return expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(message) });
}

describe('the option', () => {
  test.each([
    [false, /^mayLead: expected a function.*got false/],
    [null, /^mayLead: expected a function/],
    [async () => true, /must not be an async function/],
  ])('cannot be %s', (mayLead, message) => {
    expect(() => new Replica({ record: new MemoryRecord(), mayLead } as never)).toThrow(badOption(message));
  });

  test('is not inherited', () => {
    const options = Object.assign(Object.create({ mayLead: async () => false }), {
      record: new MemoryRecord(),
    });
    expect(new Replica(options).metrics()).not.toHaveProperty('standby');
  });

  test.each([RaftNode, RaftHost])('is rejected by $name, which names the alternative', (Elector) => {
    expect(() => new Elector({ ip: 'a', mayLead: () => true } as never)).toThrow(
      badOption(/replicas.*priority: 0/),
    );
  });

  test('does not override priority 0', async () => {
    const { replica, signals } = await start(true, { priority: 0 });
    expect(signals).toEqual([]);
    expect(replica.metrics().health.text).toMatch(/has priority 0 .* is running$/);
  });

  test.each([true, false])('decides whether the first wait is logged: %s', async (answer) => {
    const { lines, logger } = newLog();
    await start(answer, { logger });
    expect(lines.some((line) => line.includes('deliberately waits'))).toBe(answer);
  });

  test('adds nothing to the log of a resignation while it returns true', async () => {
    const { lines, logger } = newLog();
    const { world, replica } = await start(true, { logger });
    void replica.resign();
    await world.run(HEARTBEAT);
    expect(lines).toContainEqual(expect.stringMatching(/it resigned$/));
  });

  test('does not keep a failed start from closing the record', async () => {
    const error = new RaftError('BAD_OPTION', 'no such table');
    const close = vi.fn();
    const broken = { read: () => Promise.reject(error), close };
    const dedicated = Object.assign(new MemoryRecord(), broken);
    const record = Object.assign(new MemoryRecord(), { dedicated: () => dedicated });
    const replica = new Replica({ record, clock: new World().host(), mayLead: () => true });
    await expect(replica.start()).rejects.toThrow('no such table');
    expect(close).toHaveBeenCalledOnce();
  });

  test('is called neither by metrics() nor after a stop, but again after a restart', async () => {
    const { world, replica, mayLead } = await start(true);
    mayLead.mockClear();
    replica.metrics();
    void replica.stop();
    await world.run(TIMEOUT);
    expect(mayLead).not.toHaveBeenCalled();
    mayLead.mockReturnValue(false);
    void replica.start();
    await world.run(10);
    expect(replica.metrics().standby).toBe(true);
  });
});

describe('a leader that may no longer lead', () => {
  test('hands over, logs why, and stays healthy', async () => {
    const { lines, logger } = newLog();
    const blue = await start(true, { logger });
    const green = await start(false, { label: 'green' }, blue.world);
    blue.mayLead.mockReturnValue(false);
    green.mayLead.mockReturnValue(true);
    await blue.world.run(2 * HEARTBEAT + 20);
    expect([blue.signals, green.signals]).toMatchObject([[{ aborted: true }], [{ aborted: false }]]);
    await blue.world.run(TIMEOUT);
    const text = 'green is the leader. This replica is standing by, because mayLead() returned false';
    expect(blue.replica.metrics()).toMatchObject({ standby: true, health: { ok: true, text } });
    expect(green.replica.metrics()).not.toHaveProperty('standby');
    expect(lines).toContainEqual(expect.stringContaining('it resigned; mayLead() returned false'));
    expect([...blue.errors, ...blue.process.warnings]).toEqual([]);
  });

  test.each([
    ['a shared record', () => ({})],
    ['inMemory()', () => ({ record: inMemory() })],
  ])('resigns without a successor, and later runs its job again, on %s', async (_, options) => {
    const { world, process, replica, mayLead, signals } = await start(true, options());
    mayLead.mockReturnValue(false);
    await world.run(15 * TIMEOUT);
    const text = expect.stringContaining('There is no leader; check that mayLead() returns true');
    expect(replica.metrics()).toMatchObject({ electionsBegun: 1, health: { ok: false, text } });
    expect(process.warnings).toContainEqual({ code: 'NO_LEADER', message: text });
    mayLead.mockReturnValue(true);
    await world.run(HEARTBEAT + 20);
    expect(signals).toMatchObject([{ aborted: true }, { aborted: false }]);
  });

  test('aborts its job within a heartbeat interval while a database call hangs', async () => {
    const { world, process, mayLead, signals } = await start(true);
    process.link = () => ({ replyMs: Infinity });
    await world.run(HEARTBEAT);
    expect(signals).toMatchObject([{ aborted: false }]);
    mayLead.mockReturnValue(false);
    await world.run(HEARTBEAT);
    expect(signals).toMatchObject([{ aborted: true }]);
  });
});

test('a winner that may no longer lead releases the lease unannounced, and starts no job', async () => {
  const { world, replica, mayLead, signals } = await start(false);
  const listener = vi.fn();
  replica.on('makeLeader', listener).on('leaderLost', listener);
  replica.once('stateChange', () => mayLead.mockReturnValue(false));
  mayLead.mockReturnValue(true);
  await world.run(HEARTBEAT + 20);
  expect(JSON.parse(world.record.value ?? '')).toMatchObject({ state: 'released' });
  expect([...signals, ...world.tokens, ...listener.mock.calls]).toEqual([]);
  mayLead.mockReturnValue(true);
  await world.run(2 * TIMEOUT);
  expect(signals).toHaveLength(1);
});

test('a standby does not ask for the turn of a failing leader until it may lead', async () => {
  const { world, replica } = await start(true);
  const standby = await start(false, {}, world);
  void replica.whileLeader(() => Promise.reject(new Error('broken')));
  await world.run(10 * TIMEOUT);
  const leaderships = world.tokens.length;
  await world.run(70 * TIMEOUT);
  expect(world.tokens).toHaveLength(leaderships);
  standby.mayLead.mockReturnValue(true);
  await world.run(2 * TIMEOUT);
  expect(standby.replica.isLeader()).toBe(true);
});

describe('a broken function', () => {
  const cause = new Error('no flags');
  const fail = (): never => {
    throw cause;
  };

  test.each([
    ['failed: no flags', fail, 'threw an error'],
    ['must return true or false, got "true"', () => 'true', 'did not return a boolean'],
    ['must return true or false, got undefined', () => {}, 'did not return a boolean'],
    ['must return true or false, got a promise', () => Promise.reject(cause), 'did not return a boolean'],
  ])('counts as false, with one error per streak: %s', async (problem, broken, reason) => {
    // A mock would handle the promise's rejection itself.
    let answer = (): unknown => true;
    const { world, replica, errors } = await start(true, { mayLead: () => answer() as boolean });
    for (answer of [broken, () => false, broken]) {
      await world.run(2 * TIMEOUT);
      expect(replica.isLeader()).toBe(false);
    }
    const error = { code: 'LISTENER_FAILED', message: expect.stringContaining(`mayLead() ${problem};`) };
    expect(errors).toMatchObject([error, error]);
    expect(replica.metrics().health.text).toContain(`because mayLead() ${reason}`);
  });

  test('is reported to a listener that is added after startJobs', async () => {
    const world = new World();
    const jobs = await startJobs({
      record: new MemoryRecord(),
      clock: world.host(),
      stopOnSignals: false,
      mayLead: fail,
    });
    const errors: RaftError[] = [];
    jobs.on('error', (error) => errors.push(error));
    await world.advance(TIMEOUT);
    expect(errors).toMatchObject([{ code: 'LISTENER_FAILED', cause }]);
  });
});
