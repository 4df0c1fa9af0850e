import { RaftNode, type Transport } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import type { Receive } from '../../../src/runtime/transport.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { slowTest } from '../../support/sweeps.ts';
import { ask, cleanups, client, post, SECRET, send } from '../../support/transports/http.ts';

const TOKEN = 'a token of some length';
const ERROR = 'password hunter2 was rejected';
const PAUSE = { type: 'schedules', action: 'pause', schedule: 'report' };

/** Starts a lone node or host, whose schedule has failed twice and whose `whileLeader` job has failed. */
async function failing(transport: Transport, kind = 'node') {
  const ip = await freeAddress();
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const options = { ip, members: [ip], transport, logger, bootstrap: true, leaderTimeoutMs: 200 };
  const process = kind === 'node' ? new RaftNode(options) : new RaftHost(options);
  const raft = process instanceof RaftHost ? process.group('jobs') : process;
  cleanups.push(() => process.stop());
  const fail = () => Promise.reject(new Error(ERROR));
  const record = new MemoryRecord();
  void schedule(raft, { name: 'report', cron: '0 0 29 2 *', record, retryDelaysMs: [1] }, fail);
  await process.start();
  await controlSchedule(raft, 'report').runNow();
  const status = () => process.metrics().schedules?.[0];
  await vi.waitUntil(
    () => status()?.lastRun?.attempt === 2 && status()?.lastRun?.result === 'failed',
    PATIENCE_MS,
  );
  await raft.whileLeader(fail, { retry: false }).catch(() => {});
  return { ip, logger, isPaused: () => status()?.pausedAtMs !== undefined };
}

/** Wraps the `receive` that `inner` gets, as an application might for tracing. */
function wrapped(inner: Transport, wrap: (receive: Receive) => Receive): Transport {
  return {
    start: (local, receive) => inner.start(local, wrap(receive)),
    request: (...args) => inner.request(...args),
    stop: () => inner.stop(),
  };
}

const copying =
  (receive: Receive): Receive =>
  (request, from) =>
    receive(structuredClone(request), from);

describe.each([HttpTransport, WebSocketTransport])('the schedules command over $name', (Class) => {
  async function sender(options: HttpTransportOptions) {
    const transport = new Class({ listen: false, ...options });
    cleanups.push(() => transport.stop());
    await transport.start('client', async () => ({ held: true }));
    return (ip: string, request: object) => ask(transport, ip, request as never);
  }

  slowTest.each([
    ['node', 'report'],
    ['host', 'jobs/report'],
  ])('is served by a %s if it is signed', async (kind, name) => {
    const { ip, logger, isPaused } = await failing(new Class({ secret: SECRET }), kind);
    const command = await sender({ secret: SECRET });
    expect(await command(ip, { type: 'schedules' })).toMatchObject({
      kind,
      jobFaults: [{ message: expect.stringContaining(ERROR) }],
      schedules: [{ name, attempts: [{ attempt: 2, error: ERROR }] }],
    });
    expect(await command(ip, { type: 'schedules', schedule: name })).toMatchObject({
      schedules: [{ attempts: [{ attempt: 1 }, { attempt: 2 }] }],
    });
    expect(await command(ip, { ...PAUSE, action: 'deleteState' })).toMatchObject({ code: 'BAD_REQUEST' });
    expect(await command(ip, { ...PAUSE, schedule: name })).toEqual({ action: 'pause', schedule: name });
    expect(isPaused()).toBe(true);
    expect(logger.info).toHaveBeenCalledWith(
      expect.anything(),
      expect.stringMatching(/an admin command from \S+ paused it/),
    );
  });

  test.each<HttpTransportOptions>([{}, { remoteOrders: true }, { secret: SECRET, remoteOrders: false }])(
    'is refused with the options %j',
    async (options) => {
      const { ip, isPaused } = await failing(new Class(options));
      const command = await sender(options);
      for (const request of [{ type: 'schedules' }, PAUSE])
        expect(await command(ip, request)).toEqual({
          code: 'UNAUTHORIZED',
          message: expect.stringContaining('with a secret'),
        });
      expect(isPaused()).toBe(false);
    },
  );

  test('is refused without a signature', async () => {
    const { ip, isPaused } = await failing(new Class({ secret: SECRET }));
    expect((await post(ip, 'schedules', PAUSE)).status).toBe(401);
    expect((await send(ip, '/raft/schedules')).status).toBe(405);
    expect(isPaused()).toBe(false);
  });
});

test.each(['node', 'host'])('a %s refuses the schedules command from a custom transport', async (kind) => {
  const start = vi.fn<Transport['start']>();
  await failing({ start, request: vi.fn(), stop: async () => {} }, kind);
  const receive = start.mock.calls[0]?.[1] as Receive;
  const request = { type: 'schedules', errors: true, 'raftbeat: schedules grant': { errors: true } };
  expect(await receive(request, 'peer')).toMatchObject({ code: 'UNAUTHORIZED' });
  expect(await receive(null, 'peer')).toMatchObject({ code: 'BAD_REQUEST' });
});

test('a wrapper that copies requests makes the node refuse the schedules command', async () => {
  const { ip, isPaused } = await failing(wrapped(new HttpTransport({ secret: SECRET }), copying));
  expect(await ask(await client({ secret: SECRET }), ip, PAUSE as never)).toMatchObject({
    code: 'UNAUTHORIZED',
  });
  expect(isPaused()).toBe(false);
});

describe('/raft/ui', () => {
  const headers = { authorization: `Bearer ${TOKEN}`, 'x-raftbeat': '1' };
  const pause = (ip: string, more = {}) =>
    send(ip, '/raft/ui?action=pause&schedule=report', { method: 'POST', headers: { ...headers, ...more } });

  test.each<[HttpTransportOptions, boolean, boolean]>([
    [{}, false, false],
    [{ secret: SECRET, ui: { token: TOKEN } }, false, false],
    [{ ui: { token: TOKEN, errors: true } }, true, false],
    [{ ui: { token: TOKEN, controls: true } }, true, true],
    [{ ui: { token: TOKEN, controls: true, errors: false } }, false, true],
    [{ secret: SECRET, remoteOrders: false, ui: { token: TOKEN, controls: true } }, true, true],
    [{ ui: { token: TOKEN, errors: 'false', controls: 'false' } as never }, false, false],
  ])('with %j has errors: %s, controls: %s', async (options, errors, controls) => {
    const { ip, isPaused } = await failing(new HttpTransport(options));
    const { body, text } = await send(ip, '/raft/ui?json', { headers });
    expect(body).toMatchObject({
      errors,
      controls,
      jobFaults: [{}],
      schedules: [{ fault: {}, attempts: [{}, {}] }],
    });
    expect(text.includes('hunter2')).toBe(errors);
    expect((await send(ip, '/raft/state')).text).not.toContain('hunter2');
    expect([(await pause(ip)).status, isPaused()]).toEqual(controls ? [200, true] : [405, false]);
  });

  test('with controls is the only route that accepts a POST from a browser, and only from its own origin', async () => {
    const { ip, isPaused } = await failing(new HttpTransport({ ui: { token: TOKEN, controls: true } }));
    const origin = `http://${ip}`;
    expect((await post(ip, 'state', { type: 'state' }, { origin })).status).toBe(401);
    expect((await pause(ip, { origin, 'sec-fetch-site': 'cross-site' })).status).toBe(403);
    expect((await pause(ip, { origin, authorization: '' })).status).toBe(401);
    expect(isPaused()).toBe(false);
    expect((await pause(ip, { origin, 'sec-fetch-site': 'same-origin' })).status).toBe(200);
    for (const path of ['ui?json&', 'events?'])
      expect((await send(ip, `/raft/${path}token=${encodeURIComponent(TOKEN)}`)).status).toBe(401);
  });

  test.each([
    ['node', 'report'],
    ['host', 'jobs/report'],
  ])('shows the metrics of a %s behind a wrapper that copies requests', async (kind, name) => {
    const { ip } = await failing(
      wrapped(new HttpTransport({ ui: { token: TOKEN, controls: true } }), copying),
      kind,
    );
    const { body, text } = await send(ip, '/raft/ui?json', { headers });
    expect(body).toMatchObject({
      kind,
      errors: false,
      metrics: { ip },
      schedules: [{ name, fault: { state: 'failed' }, attempts: [] }],
    });
    expect(text).not.toContain('hunter2');
    expect((await send(ip, '/raft/ui?json&schedule=other', { headers })).body).toMatchObject({
      schedules: [],
    });
    expect((await pause(ip)).status).toBe(403);
  });

  test('requires a token that fits into a header only if it has controls', () => {
    const token = 'ключ'.repeat(5);
    expect(() => new HttpTransport({ ui: { token } })).not.toThrow();
    expect(() => new HttpTransport({ ui: { token, controls: true } })).toThrow(/^ui\.token: .*ASCII/);
  });
});
