import { RaftNode, type ScheduleAttempt, type Transport } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import { declareOpen } from '../../../src/runtime/open-endpoints.ts';
import { recentOf } from '../../../src/schedule/state/recent.ts';
import { isUnauthenticated } from '../../../src/transports/http/exposure.ts';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import {
  delay,
  EVERY_SECOND,
  fail,
  hang,
  iso,
  ScheduleCluster,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault, type Job } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { slowTest, sweepOr } from '../../support/sweeps.ts';

forbidUnhandledRejections();

const results = (attempts: readonly ScheduleAttempt[]) => attempts.map(({ result }) => result);

describe.each(kindsOr('replicas'))('for schedules on %s,', (kind) => {
  slowTest('a new instance shows where, when and why a run failed, until it is run again', async () => {
    const service = await elected(kind);
    const { leader: first } = service;
    const job: Job = (_, instance) => instance.work(200).then(() => instance === first && fail());
    await service.add({ ...EVERY_MINUTE, maxAttempts: 3 }, job).runTo(50);
    await service.stop(first);
    const replacement = service.launch(first.ip);
    void replacement.add({ ...EVERY_MINUTE, maxAttempts: 3 }, job);
    await service.runTo(55);
    expect(replacement.attempts).toEqual(
      service.starts.map(({ attempt, at }) => ({
        scheduledAtMs: wallMs(40),
        attempt,
        result: 'failed',
        startedAtMs: expect.closeTo(wallMs(at / 1_000), -2),
        finishedAtMs: wallMs(0) + at + 200,
        instance: first.ip,
        error: 'mail server is down',
      })),
    );
    expect(replacement.faults).toMatchObject(
      fault('failed', `Attempt 3 failed on ${first.ip}: mail server is down`),
    );
    expect(replacement.status.lostRuns).toEqual({ firstMs: wallMs(40), lastMs: wallMs(40) });
    await service.finish(replacement.control.runNow({ scheduledAt: new Date(wallMs(40)) }));
    await service.runTo(60);
    expect(replacement.attempts.at(-1)).toMatchObject({ result: 'succeeded', attempt: 1, isManual: true });
    expect([service.ticks, replacement.faults]).toEqual([[40, 40, 40, 40], []]);
  });

  slowTest('the history names an instance that was killed during its attempt', async () => {
    const service = await elected(kind);
    const { leader } = service.add(
      { ...EVERY_MINUTE, runLeaseMs: 0 },
      ({ attempt }) => attempt === 1 && hang(),
    );
    await service.runTo(42);
    expect(service.followers[0].attempts).toMatchObject([{ result: 'running', instance: leader.ip }]);
    service.kill(leader);
    await service.runTo(50);
    expect(service.leader.attempts).toMatchObject([
      { result: 'interrupted', instance: leader.ip, finishedAtMs: null },
      { result: 'succeeded', instance: service.leader.ip },
    ]);
  });

  slowTest(
    'a run that returns after its signal was aborted is not repeated, but is warned about and marked',
    async () => {
      const service = await elected(kind);
      service.add({ ...EVERY_MINUTE, runLeaseMs: 0 }, ({ signal }, instance) =>
        instance.work(9_000, signal).catch(() => {}),
      );
      await service.runTo(42);
      await service.stop(service.leader);
      await service.runTo(60);
      expect(service.ticks).toEqual([40]);
      expect(service.leader.attempts).toMatchObject([{ result: 'succeeded', wasAborted: true }]);
      expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([
        expect.stringMatching(`${iso(40)} as a success.*must throw`),
      ]);
    },
  );

  test('only the message of a fault quotes the error, and a waiting retry leaves health ok', async () => {
    const service = await elected(kind);
    await service.add({ ...EVERY_MINUTE, retryDelaysMs: [30_000] }, fail).runTo(45);
    for (const { process, faults } of service.instances) {
      const { health, ...rest } = process.metrics();
      expect(faults).toMatchObject(fault('retrying', `failed on ${service.leader.ip}: mail server is down`));
      expect(JSON.stringify([rest, { ...health, jobFaults: [] }])).not.toContain('mail server');
      expect(health.ok).toBe(true);
    }
  });
});

describe("a schedule's fault", () => {
  const failedOn = (instance: string, seconds: number, change = {}) => ({
    ...storedRun(seconds, { result: 'failed' }),
    instance,
    ...change,
  });
  const loss = { cause: 'failed', firstMs: wallMs(0), lastMs: wallMs(0), clearedFromMs: wallMs(0) } as const;

  test.each([
    ['no attempt of another run', [failedOn('b', -10)], /before you repeat the run$/],
    ['an attempt without an error', [failedOn('b', 0, { result: 'timedOut' })], /Attempt 1 timed out on b$/],
    ['the last attempt', [failedOn('b', 0), failedOn('c', 0, { error: 'no' })], /failed on c: no$/],
  ])('names %s', async (_, recent, message) => {
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ loss, recent }));
    await cluster.runTo(1);
    expect(cluster.faults()[0]?.message).toMatch(message);
  });

  test("prefers another instance's later attempt to this node's own", async () => {
    const { cluster, record } = singleNode({ retryDelaysMs: [9_000] }, fail);
    await cluster.runTo(11);
    record.edit({ recent: [failedOn('b', 10, { attempt: 2, startedAtMs: wallMs(11) })] });
    await cluster.runTo(13);
    expect(cluster.faults()).toMatchObject(fault('retrying', `at ${iso(19)}. Attempt 2 failed on b`));
  });
});

describe('the history', () => {
  test('keeps five successes and five other attempts, and successes push out no failure', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: EVERY_SECOND, maxAttempts: 1 }, () => cluster.attempts.length <= 7 && fail());
    const end = sweepOr(507, 27);
    await cluster.runTo(end);
    const seconds = cluster.history.map(({ scheduledAtMs }) => (scheduledAtMs - wallMs(0)) / 1_000);
    expect(seconds).toEqual([3, 4, 5, 6, 7, end - 4, end - 3, end - 2, end - 1, end]);
  });

  test('still shows that a retry completed a run after that success is gone', async () => {
    const job = (): unknown => [1, 3, 4].includes(cluster.attempts.length) && fail();
    const { cluster } = singleNode({ cron: EVERY_SECOND, retryDelaysMs: [0] }, job);
    await cluster.runTo(9);
    const failures = cluster.history.filter(({ result }) => result === 'failed');
    expect(failures.map(({ isSuperseded }) => isSuperseded)).toEqual([true, undefined, undefined]);
    expect(cluster.history.filter(({ scheduledAtMs }) => scheduledAtMs === wallMs(1))).toHaveLength(1);
  });

  test('keeps a lost run while retries complete many later runs', async () => {
    const { cluster } = singleNode({ cron: EVERY_SECOND, retryDelaysMs: [0] }, ({ scheduledAt, attempt }) =>
      attempt === 1 || scheduledAt.getTime() === wallMs(1) ? fail() : undefined,
    );
    await cluster.runTo(20.5);
    const failures = cluster.history.filter(({ result }) => result === 'failed');
    expect(failures.map(({ scheduledAtMs }) => scheduledAtMs)).toEqual([1, 17, 18, 19, 20].map(wallMs));
  });

  test('keeps the last aborted success, until a rerun supersedes it', async () => {
    const recent = [
      { ...storedRun(0, { result: 'failed', startedAtMs: wallMs(-1) }), instance: 'a' },
      { ...storedRun(0), instance: 'a', wasAborted: true },
    ];
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ run: storedRun(0), recent }));
    await cluster.runTo(1);
    expect(cluster.history).toEqual(recent);
    await cluster.runTo(71);
    expect(cluster.history.slice(0, -4)).toEqual(recent);
    await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(0)) }));
    await cluster.runTo(73);
    expect(cluster.history.filter(({ isSuperseded }) => isSuperseded)).toMatchObject([recent[0]]);
    expect(cluster.history.some(({ wasAborted }) => wasAborted)).toBe(false);
  });

  test('costs no extra write', async () => {
    const swaps = async (history: 'full' | 'none') => {
      const { cluster, record } = singleNode({ history }, ({ attempt }) => attempt === 1 && fail());
      const swap = vi.spyOn(record, 'swap');
      await cluster.runTo(35);
      return swap.mock.calls.length;
    };
    expect(await swaps('full')).toBe(await swaps('none'));
  });

  test('records a timeout', async () => {
    const { cluster } = singleNode({ timeoutMs: 500, maxAttempts: 1 }, (_, peer) => delay(peer, 700));
    await cluster.runTo(12);
    expect(cluster.history).toMatchObject([{ result: 'timedOut', error: 'timed out after 500 ms' }]);
    expect(cluster.history[0]).not.toHaveProperty('wasAborted');
  });

  test('drops an attempt that was claimed but never started', async () => {
    const { cluster, record } = singleNode();
    const swap = record.swap.bind(record);
    await cluster.runTo(9);
    vi.spyOn(record, 'swap').mockImplementationOnce((...args) => {
      void cluster.node(A).stop();
      return swap(...args);
    });
    await cluster.runTo(12);
    expect(record.state.run?.result).toBe('pending');
    expect(record.state).not.toHaveProperty('recent');
  });

  test('shows a running entry as unknown if it is not the current attempt', async () => {
    const entry = { ...storedRun(-10, { result: 'running', finishedAtMs: null }), instance: 'old' };
    const record = new ScheduleRecord().edit({ run: storedRun(0), recent: [entry] });
    const { cluster } = singleNode({}, undefined, record);
    await cluster.runTo(11);
    expect(results(cluster.history)).toEqual(['unknown', 'succeeded']);
  });

  const valid = { ...storedRun(-10), instance: 'a' };
  test.each(
    [
      'text',
      { length: 1 },
      [null, 7, {}],
      ...Object.keys({ ...valid, error: '' })
        .filter((field) => !['attemptId', 'retryAtMs'].includes(field))
        .map((field) => [{ ...valid, [field]: {} }]),
      [{ ...valid, startedAtMs: 1e16 }],
    ].map((recent) => ({ recent })),
  )('counts as empty if it is damaged: %j', async ({ recent }) => {
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ recent }));
    await cluster.runTo(11);
    expect([cluster.history.length, cluster.errorCodes]).toEqual([1, []]);
  });

  test.each([
    ['no-errors', ['failed', 'failed']],
    ['none', []],
  ])('with history: %j, errors are removed from the state but shown locally', async (history, kept) => {
    const recent = [{ ...storedRun(0, { result: 'failed' }), instance: 'a', error: 'mail server is full' }];
    const record = new ScheduleRecord().edit({ recent });
    const { cluster } = singleNode({ history: history as never, maxAttempts: 1 }, fail, record);
    await cluster.runTo(12);
    expect(record.value).not.toContain('mail server');
    expect(results(recentOf(record.state))).toEqual(kept);
    expect(cluster.faults()).toMatchObject(fault('failed', `on ${A}: mail server is down`));
  });

  test.each([
    ['the registry', undefined, false],
    ['a record', new ScheduleRecord(), true],
  ])('behind an unauthenticated transport, stores errors in %s: %s', async (_, record, hasError) => {
    const cluster = new ScheduleCluster();
    void cluster.add({ record, maxAttempts: 1 }, fail);
    cleanups.push(declareOpen(A));
    await cluster.runTo(11);
    expect(cluster.history.map((entry) => 'error' in entry)).toEqual([hasError]);
  });
});

test.each([
  [{}, true],
  [{ secret: 'x'.repeat(16) }, false],
  [{ tls: { requestCert: true } }, false],
  [{ tls: { requestCert: true, rejectUnauthorized: false } }, true],
  [{ tls: { requestCert: true }, listen: false }, true],
  [{ server: { requestCert: true } as never }, false],
])('a transport with the options %j lacks authentication: %s', (options, expected) => {
  expect(isUnauthenticated(options)).toBe(expected);
});

describe.each([HttpTransport, WebSocketTransport])('behind a wrapper of %o,', (Inner) => {
  test.each([
    [undefined, true],
    ['x'.repeat(16), false],
  ])('with the secret %j, the registry of a running node is public: %s', async (secret, isPublic) => {
    const inner = new Inner({ listen: false, ...(secret && { secret }) });
    const transport: Transport = Object.assign(Object.create(inner), {
      start: (...[local, receive]: Parameters<Transport['start']>) => inner.start(local, receive),
      checkPeer: undefined,
      stop: () => inner.stop(),
    });
    const ip = 'history.test:1';
    const node = new RaftNode({ ip, members: [ip], registry: true, transport });
    await node.start();
    const whileRunning = node.internalScheduling.registry?.isPublic();
    await node.stop();
    expect([whileRunning, node.internalScheduling.registry?.isPublic()]).toEqual([isPublic, false]);
  });
});
