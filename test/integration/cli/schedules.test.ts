import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { join } from 'node:path';
import express from 'express';
import { RaftNode } from 'raftbeat';
import { type DashboardOptions, dashboard } from 'raftbeat/dashboard';
import { fromEnv } from 'raftbeat/env';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { Replica } from 'raftbeat/replicas';
import { controlSchedule, type ScheduleContext, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import { PATIENCE_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddress, freeAddresses } from '../../support/ports.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { listening } from '../../support/transports/http.ts';
import { cleanups, raftbeat, SECRET } from './kit.ts';

const TOKEN = 'c2VjcmV0+dG9rZW4/Zm9y=';
const WITH_SECRET = { RAFTBEAT_SECRET: SECRET };
const WITH_TOKEN = { RAFTBEAT_UI_TOKEN: TOKEN };
const DUE = '2024-02-29T03:00:00Z';
const RARELY = { name: 'report', cron: '0 3 29 2 *', maxAttempts: 1 };
const logger = { info() {}, warn() {}, error() {} };

const schedules = (args: readonly string[], env: NodeJS.ProcessEnv = {}) =>
  raftbeat(['schedules', ...args], { RAFTBEAT_UI_TOKEN: '', ...env });

const failure = (code: number, text: string | RegExp) => ({
  code,
  stdout: '',
  stderr: expect.stringMatching(text),
});

/** Starts a replica whose run has failed once, and mounts its dashboard at `/jobs`. */
async function mounted({
  name = 'report',
  error = 'mail server is down',
  ...options
}: DashboardOptions & { name?: string; error?: string } = {}) {
  const replica = new Replica({
    label: 'web-1',
    record: new MemoryRecord(),
    leaderTimeoutMs: 1_000,
    clock: runningClock(),
    logger,
  });
  cleanups.push(() => replica.stop());
  const job = vi.fn<(context: ScheduleContext) => unknown>().mockRejectedValueOnce(new Error(error));
  void schedule(replica, { ...RARELY, name, record: new MemoryRecord() }, job);
  await replica.start();
  await controlSchedule(replica, name).runNow({ scheduledAt: new Date(DUE) });
  const status = () => replica.metrics().schedules?.[0];
  await vi.waitUntil(() => status()?.lastRun?.result === 'failed', PATIENCE_MS);
  const jobs = dashboard(replica, { token: TOKEN, controls: true, ...options });
  const ip = await listening(createServer(express().use('/jobs', jobs)));
  return { url: `${ip}/jobs`, ip, jobs, job, status, replica };
}

async function tempDirectory() {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  return directory;
}

async function loneNode(options: HttpTransportOptions) {
  const ip = await freeAddress();
  const node = new RaftNode({ ip, members: [ip], transport: new HttpTransport(options), logger });
  cleanups.push(() => node.stop());
  await node.start();
  return ip;
}

describe('raftbeat schedules with the secret', () => {
  test('inspects, pauses and reruns a fromEnv() cluster through a follower', async () => {
    const members = await freeAddresses(3);
    const job = vi
      .fn<(context: ScheduleContext) => unknown>()
      .mockRejectedValueOnce(new Error('mail server is down'));
    const directory = await tempDirectory();
    const nodes = members.map((ip, at) => {
      const env = {
        RAFTBEAT_ADDRESS: ip,
        RAFTBEAT_MEMBERS: members.join(),
        RAFTBEAT_DATA_DIR: join(directory, `${at}`),
        ...WITH_SECRET,
      };
      for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
      const node = fromEnv({ registry: true, leaderTimeoutMs: 2_000, clock: runningClock(), logger });
      void schedule(node, RARELY, job);
      return node;
    });
    vi.unstubAllEnvs();
    cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
    await Promise.all(nodes.map((node) => node.start()));
    const leader = await vi.waitUntil(() => nodes.find((node) => node.isLeader()), PATIENCE_MS);
    const follower = nodes.find((node) => node !== leader) as RaftNode;
    await follower.waitForLeader();
    const run = async (...args: string[]) => {
      const { code, stdout, stderr } = await schedules([follower.ip, ...args], WITH_SECRET);
      expect([code, stderr]).toEqual([0, '']);
      return stdout;
    };
    const until = (result: string) =>
      vi.waitUntil(() => follower.metrics().schedules?.[0]?.lastRun?.result === result, PATIENCE_MS);

    const { scheduledAtMs } = JSON.parse(await run('report', '--run-now', '--json'));
    await until('failed');
    const list = await run();
    expect(list).toContain(`Answered by ${follower.ip}. ${leader.ip} is the leader.`);
    expect(list).toMatch(
      new RegExp(`^report +failed +\\S+Z +failed on ${leader.ip} +\\d{4}-02-29T03:00:00Z$`, 'm'),
    );
    expect(list).toContain('mail server is down');
    const details = await run('report');
    expect(details).toMatch(
      new RegExp(`Z +1 \\(extra run\\) +${leader.ip} +\\S+Z +\\d+ ms +failed +mail server is down$`, 'm'),
    );

    expect(await run('report', '--pause')).toMatch(/^Paused "report"/);
    expect(await run()).toMatch(/^report +failed, paused .* -$/m);
    const time = /--run-again (\S+)/.exec(details)?.[1] as string;
    expect(await run('report', '--run-again', time)).toContain(`Requested a run of "report" for ${time}`);
    await until('succeeded');
    expect(job.mock.calls.map(([{ scheduledAt }]) => scheduledAt.getTime())).toEqual([
      scheduledAtMs,
      scheduledAtMs,
    ]);
    expect(await run('report', '--resume')).toBe('Resumed "report".\n');
    const after = await run('report');
    expect(after).toContain('report ("0 3 29 2 *" in UTC): ok\n');
    expect(after).not.toContain('--run-again');
  });

  test('lists the 5,000 schedules of a host over the WebSocket transport', async () => {
    const ip = await freeAddress();
    const host = new RaftHost({
      ip,
      members: [ip],
      transport: new WebSocketTransport({ secret: SECRET }),
      logger,
    });
    cleanups.push(() => host.stop());
    const record = new MemoryRecord();
    for (let at = 0; at < 5_000; at++)
      void schedule(
        host.group('tenant'),
        { name: `${at}`.padEnd(200, '.'), cron: '0 3 1 * *', record },
        () => {},
      );
    await host.start();
    const { stdout } = await schedules([`http://${ip}/raft/ui`, '--json', '--timeout', '60000'], WITH_SECRET);
    expect(JSON.parse(stdout).schedules).toHaveLength(5_000);
  });

  test.each<[string, HttpTransportOptions, RegExp]>([
    ['has another secret', { secret: `${SECRET}!` }, /not signed with this node's secret/],
    ['has no secret', { remoteOrders: true }, /has none, in which case it refuses/],
    ['refuses admin commands', { secret: SECRET, remoteOrders: false }, /remoteOrders must not be false/],
    ['lacks the schedule', { secret: SECRET }, /has no schedule named "report"; it has none/],
  ])('explains that the node %s', async (_, options, message) => {
    expect(await schedules([await loneNode(options), 'report', '--pause'], WITH_SECRET)).toEqual(
      failure(1, message),
    );
  });

  test('asks for the token if the URL is that of a dashboard', async () => {
    expect(await schedules([(await mounted()).url], WITH_SECRET)).toEqual(
      failure(1, 'set RAFTBEAT_UI_TOKEN'),
    );
  });
});

describe('raftbeat schedules with a token', () => {
  test('shows why a run failed on a replica, and runs it again', async () => {
    const { url, job } = await mounted();
    const { stdout } = await schedules([url, 'report'], { ...WITH_TOKEN, ...WITH_SECRET });
    expect(stdout).toMatch(new RegExp(`^${DUE} .* web-1 .* failed +mail server is down$`, 'm'));
    expect(stdout).toContain(`--run-again ${DUE}`);
    const again = await schedules(
      [url, 'report', '--run-again', '2024-02-29T08:30:00+05:30', '--json'],
      WITH_TOKEN,
    );
    expect(JSON.parse(again.stdout)).toEqual({
      action: 'runNow',
      schedule: 'report',
      scheduledAtMs: Date.parse(DUE),
    });
    await vi.waitUntil(() => job.mock.calls.length === 2, PATIENCE_MS);
    expect(job.mock.lastCall?.[0].scheduledAt).toEqual(new Date(DUE));
  });

  test('reads URLs and tokens as people provide them', async () => {
    const { url, jobs } = await mounted();
    const file = join(await tempDirectory(), 'token');
    writeFileSync(file, `\uFEFF${TOKEN}\r\n`);
    const needsSlash = await listening(
      createServer((req, res) =>
        req.url?.startsWith('/jobs/') ? jobs(req, res) : res.writeHead(301, { location: '/jobs/' }).end(),
      ),
    );
    const runs = await Promise.all([
      schedules([`http://${url}/`], { RAFTBEAT_UI_TOKEN: `${TOKEN}\n` }),
      schedules([`${url}?json#report`, '--token-file', file], { RAFTBEAT_UI_TOKEN: 'overridden' }),
      schedules([await listening(createServer(jobs))], WITH_TOKEN),
      schedules([`${needsSlash}/jobs`], WITH_TOKEN),
    ]);
    for (const run of runs)
      expect(run).toEqual({ code: 0, stdout: expect.stringMatching(/^report +failed/m), stderr: '' });
  });

  test("finds a node's status page from its address, or says that it needs the secret", async () => {
    const hidden = /Errors are hidden.*\n\nNo schedule is registered/;
    expect((await schedules([await loneNode({ ui: { token: TOKEN } })], WITH_TOKEN)).stdout).toMatch(hidden);
    expect((await schedules([await loneNode({})])).stdout).toMatch(hidden);
    const ip = await loneNode({ secret: SECRET });
    expect(await schedules([ip])).toEqual(failure(1, 'without a status page; set RAFTBEAT_SECRET'));
    expect(await schedules([ip], WITH_TOKEN)).toEqual(failure(1, 'leave out the token'));
  });

  test('keeps names and errors as text', async () => {
    const name = 'a&b=c +/#%\u202e日本';
    const { url, status } = await mounted({ name, error: 'one\n\u001b[2Jtwo\u009b31m\u007f\u202ethree' });
    for (const args of [[], [name], [name, '--json'], [name, '--pause']]) {
      const { code, stdout } = await schedules([url, ...args], WITH_TOKEN);
      expect([code, stdout.replaceAll('\n', '').match(/[\p{Cc}\u202e]/u)]).toEqual([0, null]);
      expect(stdout).toContain('日本');
    }
    expect(status()?.pausedAtMs).toBeDefined();
    expect(JSON.parse((await schedules([url, '--json'], WITH_TOKEN)).stdout).schedules[0].name).toBe(name);
  });

  test('a bad token, name, time or action gets a clear error and changes nothing', async () => {
    const { url, ip, job, status } = await mounted();
    const before = status();
    const pause = [url, 'report', '--pause'];
    const cases: [string[], NodeJS.ProcessEnv, number, string][] = [
      [pause, { RAFTBEAT_UI_TOKEN: `${TOKEN}x` }, 1, 'rejected the token'],
      [pause, {}, 1, 'requires a token; set RAFTBEAT_UI_TOKEN'],
      [pause, { RAFTBEAT_UI_TOKEN: 'undefined' }, 2, 'RAFTBEAT_UI_TOKEN: expected a token of at least 16'],
      [pause, { RAFTBEAT_UI_TOKEN: `${TOKEN}\nx: y` }, 2, 'printable ASCII'],
      [[...pause, '--token-file', 'missing'], {}, 2, '--token-file: ENOENT'],
      [[...pause, '--token-file', 'a', '--secret-file', 'b'], {}, 2, 'either --token-file or --secret-file'],
      [[url, 'reprot', '--pause'], WITH_TOKEN, 1, 'no schedule named "reprot"; it has "report"'],
      [[url, '--pause'], WITH_TOKEN, 2, "requires the schedule's name"],
      [[...pause, '--run-now'], WITH_TOKEN, 2, 'only one of'],
      [[url, 'report', '--run-again', DUE, '--run-again', DUE], WITH_TOKEN, 2, 'only one of'],
      [[url, 'report', 'pause'], WITH_TOKEN, 2, 'at most one name'],
      [[url, 'report', '--run-again', '2024-02-29 03:00'], WITH_TOKEN, 2, 'has no time zone'],
      [[url, 'report', '--run-again', '2999-01-01T00:00Z'], WITH_TOKEN, 1, 'is in the future'],
      [
        [`${ip}/other`, 'report', '--pause'],
        WITH_TOKEN,
        1,
        'did not answer as a raftbeat dashboard: status 404',
      ],
      [[], WITH_TOKEN, 2, 'expected a URL'],
    ];
    for (const [args, env, code, message] of cases)
      expect(await schedules(args, env)).toEqual(failure(code, message));
    expect([status(), job.mock.calls.length]).toEqual([before, 1]);
  });

  test('lists a healthy whileLeader job by name', async () => {
    const { url, replica } = await mounted();
    void replica.whileLeader(({ signal }) => once(signal, 'abort'), { name: 'pollOrders' });
    expect((await schedules([url], WITH_TOKEN)).stdout).toMatch(/^pollOrders +(running|waiting.*) +web-1$/m);
  });

  test('explains that the dashboard is read-only', async () => {
    const { url } = await mounted({ controls: false });
    expect(await schedules([url, 'report', '--pause'], WITH_TOKEN)).toEqual(
      failure(1, 'read-only; set controls: true'),
    );
  });

  test('does not follow a redirect, and sends no action to another application', async () => {
    const app = vi.fn<RequestListener>((_, res) => res.writeHead(302, { location: '/login' }).end());
    const url = `${await listening(createServer(app))}/jobs`;
    expect(await schedules([url, 'report', '--pause'], WITH_TOKEN)).toEqual(
      failure(1, 'redirects to /login'),
    );
    expect(app.mock.calls.filter(([req]) => req.method !== 'GET' || !req.url?.startsWith('/jobs'))).toEqual(
      [],
    );
  });

  test.each<[string, RequestListener]>([
    ['the connection closes', (req) => req.destroy()],
    ['a proxy times out', (_, res) => res.writeHead(504).end()],
  ])('sends an action once, and says that it may take effect if %s', async (_, lose) => {
    const { jobs } = await mounted();
    const onPost = vi.fn(lose);
    const ip = await listening(createServer((req, res) => (req.method === 'POST' ? onPost : jobs)(req, res)));
    expect(await schedules([ip, 'report', '--run-now'], WITH_TOKEN)).toEqual(
      failure(1, 'may still take effect'),
    );
    expect(onPost).toHaveBeenCalledOnce();
  });
});

describe('raftbeat schedules with --header', () => {
  test('passes Basic and cookie authentication, whatever the environment holds', async () => {
    const { jobs, status } = await mounted({
      token: undefined,
      authorize: ({ headers }) => headers.cookie === 'a=1; b=2',
    });
    const guard: RequestListener = (req, res) =>
      req.headers.authorization === 'Basic bWU6cHc=' ? jobs(req, res) : res.writeHead(401).end();
    const ip = await listening(createServer(guard));
    expect(await schedules([ip])).toEqual(failure(1, 'status 401; pass valid credentials with --header'));
    const file = join(await tempDirectory(), 'headers');
    writeFileSync(file, '\uFEFFAuthorization: Basic bWU6cHc=\r\nCookie: a=1\r\n');
    const args = [ip, 'report', '--pause', '--header', `@${file}`, '--header', 'cookie:b=2'];
    expect(await schedules(args, { ...WITH_TOKEN, ...WITH_SECRET })).toMatchObject({ code: 0 });
    expect(status()?.pausedAtMs).toBeDefined();
  });

  test.each([
    ['http://me:hunter2#x@URL'],
    ['URL', '--header', 'Basic hunter2'],
    ['URL', '--header', 'Cookie:', 'hunter2'],
    ['URL', '--header', 'Cookie: hunter2\nx: y'],
  ])('does not echo the password of a mistyped command (%#)', async (...args) => {
    const ip = await listening(createServer((_, res) => res.end()));
    expect(await schedules(args.map((arg) => arg.replace('URL', ip)))).toEqual(
      failure(2, /^(?!.*hunter2).*--header/s),
    );
  });
});

describe('raftbeat schedules --cancel', () => {
  const CANCEL = ['report', '--cancel', DUE];

  test('cancels the run that a stopping node is waiting for', async () => {
    const ip = await freeAddress();
    const transport = new HttpTransport({ secret: SECRET });
    const node = new RaftNode({ ip, members: [ip], transport, registry: true, logger });
    cleanups.push(() => node.stop({ crashed: true }));
    const job = vi.fn(({ signal }: ScheduleContext) => once(signal, 'abort'));
    void schedule(node, RARELY, job);
    await node.elect();
    await controlSchedule(node, 'report').runNow({ scheduledAt: new Date(DUE) });
    await vi.waitUntil(() => job.mock.calls.length > 0, PATIENCE_MS);
    const stopped = node.stop();
    expect((await schedules([ip, 'report'], WITH_SECRET)).stdout).toContain(`${ip} is stopped`);
    expect(await schedules([ip, ...CANCEL], WITH_SECRET)).toMatchObject({ code: 0, stderr: '' });
    await stopped;
    expect(job.mock.calls[0]?.[0].signal.reason.code).toBe('ABORTED');
  });

  test.each([
    ['the secret', WITH_SECRET],
    ['a token', WITH_TOKEN],
  ])('cancels a run with %s, and shows its progress', async (_, env) => {
    const ip = await freeAddress();
    const transport = new HttpTransport({ secret: SECRET, ui: { token: TOKEN, controls: true } });
    const node = new RaftNode({ ip, members: [ip], transport, logger });
    cleanups.push(() => node.stop());
    await node.start();
    let end: (() => void) | undefined;
    void schedule(
      node,
      { ...RARELY, record: new MemoryRecord() },
      ({ signal }) =>
        new Promise((_, reject) => {
          end = () => reject(signal.reason);
        }),
    );
    await controlSchedule(node, 'report').runNow({ scheduledAt: new Date(DUE) });
    await vi.waitUntil(() => end, PATIENCE_MS);
    const run = async (...args: string[]) => (await schedules([ip, ...args], env)).stdout;
    expect(await schedules([ip, 'report', '--cancel', '2024-02-29T04:00Z'], env)).toEqual(
      failure(1, 'nothing was canceled'),
    );
    expect(await run(...CANCEL)).toContain(`Canceled the run of "report" for ${DUE}.`);
    expect(await run()).toContain(`canceling on ${ip}`);
    expect(await run('report')).toContain('): canceling\n');
    end?.();
    expect(await run('report')).toMatch(/: ok\n.* canceled +.*an operator canceled the run.*--run-again/s);
    expect(JSON.parse(await run(...CANCEL, '--json'))).toMatchObject({
      cancel: true,
      scheduledAtMs: Date.parse(DUE),
    });
  });

  test('rejects a second action, and a time without a zone', async () => {
    const ip = await freeAddress();
    expect(await schedules([ip, ...CANCEL, '--pause'])).toEqual(failure(2, 'give only one of'));
    expect(await schedules([ip, 'report', '--cancel', '2024-02-29T03:00'])).toEqual(
      failure(2, 'no time zone'),
    );
  });
});
