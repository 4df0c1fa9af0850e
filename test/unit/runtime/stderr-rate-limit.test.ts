import { type Elector, type Logger, RaftError, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { schedule } from 'raftbeat/schedule';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { KINDS, type Kind, Service } from '../../support/schedules/service.ts';
import { World } from '../../support/virtual/time.ts';

const WINDOW_MS = 10_000;

let printed: string[];

beforeEach(() => {
  printed = [];
  vi.spyOn(console, 'error').mockImplementation((entry) => void printed.push(entry));
});

const entriesWith = (text: string): string[] => printed.filter((entry) => entry.includes(text));

function fail(raft: unknown, subject: string, times = 1): void {
  for (let at = 0; at < times; at++)
    (raft as RaftNode).emit('error', new RaftError('JOB_FAILED', `${subject} failed: order ${at} is bad`));
}

/** Returns a service that has a leader, and neither a logger nor listeners. */
async function unobserved(kind: Kind): Promise<Service> {
  const service = new Service(kind, { usesRecord: true });
  for (const { process } of service.instances)
    (process as RaftNode).removeAllListeners('error').removeAllListeners('warning');
  await service.runTo(9);
  printed.length = 0;
  return service;
}

describe.each(KINDS)('%s without a logger', (kind) => {
  test('print every lost run, with the frames of its error', async () => {
    const service = await unobserved(kind);
    const statuses = [503, 0, 503, 503, 401];
    service.add({ maxAttempts: 1 }, function sendDigest() {
      const status = statuses.shift();
      if (status) throw new TypeError(`answered ${status}`);
    });
    await service.runTo(55);
    expect(entriesWith('JOB_FAILED')).toEqual(
      [503, 503, 503, 401].map((status) => expect.stringMatching(`answered ${status}.*\n    at sendDigest `)),
    );
  });

  test('print every failure of a whileLeader job', async () => {
    const service = await unobserved(kind);
    let failures = 0;
    const poll = (): void => {
      if (failures++ < 5) throw new Error('answered 503');
    };
    for (const { raft } of service.instances) void (raft as Elector).whileLeader(poll);
    await service.runTo(120);
    expect(entriesWith('JOB_FAILED')).toEqual(Array(5).fill(expect.stringMatching(/503.*\n {4}at .*poll /)));
  });

  test("neither print nor store a thrown response's body", async () => {
    const service = await unobserved(kind);
    service.add({ maxAttempts: 1 }, () => Promise.reject({ status: 422, body: '{"api_key":"hunter2"}' }));
    await service.runTo(11);
    expect(entriesWith('JOB_FAILED')).toEqual([expect.stringContaining('failed: 422 (')]);
    expect(service.record.value).toContain('"error":"422"');
    expect(printed.join() + service.record.value).not.toContain('hunter2');
  });

  test('limit each schedule separately, and say how many entries they dropped', async () => {
    const service = await unobserved(kind);
    const broken = (): Promise<never> => Promise.reject(new Error('broken'));
    // The test starts 20 s into a minute.
    service.add({ name: 'busy', cron: '30 * * * * *', retryDelaysMs: Array(49).fill(0) }, broken);
    service.add({ name: 'quiet', cron: '38 * * * * *', maxAttempts: 1 }, broken);
    await service.runTo(21);
    expect(entriesWith('JOB_FAILED')).toEqual([
      ...Array(9).fill(expect.stringMatching(/busy".*handle it\)\n/)),
      expect.stringMatching(/busy".*suppressing similar entries for 10 s/),
      expect.stringContaining('quiet"'),
      expect.stringMatching(/: JOB_FAILED: the rate limit dropped 40 entries$/),
    ]);
  });

  test('say at shutdown how many entries they dropped, and leave no timer', async () => {
    const service = await unobserved(kind);
    const { raft, process, clock } = service.leader;
    fail(raft, 'the whileLeader job', 11);
    await service.finish(process.stop());
    expect(printed.slice(10)).toEqual([expect.stringMatching(/JOB_FAILED: the rate limit dropped 1 entry$/)]);
    expect(clock.timers).toBe(0);
  });

  test('stay quiet during a long outage of the network and the database', async () => {
    const service = (await unobserved(kind)).add();
    const { ip } = service.leader;
    await service.runTo(15);
    service.beginOutage(service.instances);
    for (const instance of service.instances) instance.isDisconnected = true;
    await service.runTo(135);
    const codes = entriesWith(`raftbeat ${ip}: `).map((entry) => entry.split(': ')[1]);
    // This warning backs off: it comes after 5, 25 and 105 election timeouts.
    expect(codes.filter((code) => code === 'NO_LEADER')).toHaveLength(3);
    const others = codes.filter((code) => code !== 'NO_LEADER');
    expect(others).toEqual([...new Set(others)]);
  });

  test("print an outage of the schedules' record once a minute", async () => {
    const service = (await unobserved(kind)).add();
    await service.runTo(15);
    service.beginOutage([]);
    await service.runTo(135);
    expect(entriesWith(`raftbeat ${service.leader.ip}: `)).toEqual(
      Array(2).fill(expect.stringMatching(/SCHEDULE_STATE_FAILED.*ECONNREFUSED/)),
    );
  });
});

describe.each(['stderr', 'a logger'])('the limit of %s', (destination) => {
  function setUp(): { world: World; node: RaftNode; host: RaftHost } {
    const log = (_: unknown, message: string): void => void printed.push(message);
    const logger: Logger | undefined =
      destination === 'stderr' ? undefined : { info: log, warn: log, error: log };
    const world = new World();
    const options = { ip: 'a', clock: world.host(), logger };
    return { world, node: new RaftNode(options), host: new RaftHost(options) };
  }

  test.each([
    ['schedule "a \\"b\\" c"', 'schedule "a \\"b\\" d"'],
    ['the whileLeader job "orders"', 'the whileLeader job "backup"'],
    ['the whileLeader job', 'the whileLeader job "backup"'],
  ])('does not let %s hide %s', async (noisy, quiet) => {
    const { world, node } = setUp();
    fail(node, noisy, 150);
    fail(node, quiet);
    expect(printed.slice(10)).toEqual([expect.stringContaining(`${quiet} failed`)]);
    await world.advance(WINDOW_MS);
    fail(node, noisy);
    expect(printed.at(-1)).toContain(`${noisy} failed: order 0`);
  });

  test('does not let one group hide the same job in another group', () => {
    const { host } = setUp();
    fail(host.group('noisy'), 'the whileLeader job', 150);
    fail(host.group('quiet'), 'the whileLeader job');
    expect(printed).toHaveLength(11);
  });

  test.each([
    ['job', () => 'the whileLeader job "sync"'],
    ['schedule', (group: string) => `schedule ${JSON.stringify(`${group}/sync`)}`],
    ['listener', () => 'makeLeader listener'],
  ])('admits 30 of 2,000 groups whose %s fails, and still admits another job', (_, subjectIn) => {
    const { host } = setUp();
    for (let at = 0; at < 2_000; at++) fail(host.group(`g${at}`), subjectIn(`g${at}`));
    fail(host.group('g0'), 'the whileLeader job "backup"');
    expect(printed.slice(29)).toEqual([
      expect.stringContaining('suppressing similar entries'),
      expect.stringContaining('backup'),
    ]);
  });

  test("after 100 entries, admits only a job's first entry, for up to 100 jobs", () => {
    const { node } = setUp();
    for (let at = 0; at < 150; at++) fail(node, `the whileLeader job "${at}"`, 20);
    expect(printed).toHaveLength(10 * 10 + 90);
    expect(printed.at(-1)).toContain('"99" failed');
    node.emit('error', new RaftError('STORE_FAILED', 'the disk is full'));
    expect(printed.at(-1)).toContain('the disk is full');
  });
});

test.each(['AUTHORIZE_FAILED', 'CONFLICTING_LEADER', 'DUPLICATE_PEER', 'SCHEDULE_STATE_FAILED'])(
  'a repeated %s is printed once a minute, and another message or group at once',
  async (code) => {
    const world = new World();
    const host = new RaftHost({ ip: 'a', clock: world.host() });
    const emit = (message: string, group = 'g') =>
      host.group(group).emit('error', { code, message } as RaftError);
    for (let second = 0; second <= 60; second++) {
      emit('answered 503');
      await world.advance(1_000);
    }
    emit('answered 401');
    emit('answered 401', 'h');
    expect(printed.map((entry) => /answered (\d+)/.exec(entry)?.[1])).toEqual(['503', '503', '401', '401']);
  },
);

test('stderr counts the dropped entries of each code and each period separately', async () => {
  const world = new World();
  const node = new RaftNode({ ip: 'a', clock: world.host() });
  for (const count of [12, 13]) {
    fail(node, 'the whileLeader job', count);
    for (let at = 0; at < 15; at++) node.emit('warning', { code: 'SLOW_JOB', message: 'slow' });
    await world.advance(WINDOW_MS);
  }
  await node.stop();
  expect(entriesWith('dropped').map((entry) => entry.replace(/\D+/, ''))).toEqual(
    [2, 5, 3, 5].map((count) => `${count} entries`),
  );
});

test.each([
  ['stderr', 100],
  ['a logger', 150],
])('if 150 schedules fail together, %s gets %i entries', async (destination, count) => {
  const log = (_: unknown, message: string): void => void printed.push(message);
  const logger = destination === 'stderr' ? undefined : { info: log, warn: log, error: log };
  const world = new World();
  const node = new RaftNode({ ip: 'a', registry: true, clock: world.host(), logger });
  await node.start();
  const options = { cron: '@yearly', firstRun: 'at-startup', maxAttempts: 1 } as const;
  for (let at = 0; at < 150; at++)
    void schedule(node, { ...options, name: `s${at}` }, () => Promise.reject(new Error('broken')));
  await world.advance(2 * WINDOW_MS);
  expect(entriesWith('failed: broken')).toHaveLength(count);
});
