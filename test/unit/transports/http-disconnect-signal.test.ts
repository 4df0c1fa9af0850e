import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { type Clock, RaftNode, type RaftRequest } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { describe, expect, test } from 'vitest';
import type { Receive } from '../../../src/runtime/transport.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import {
  ask,
  cleanups,
  client,
  dial,
  post,
  rejection,
  SNAPSHOT,
  serve,
} from '../../support/transports/http.ts';

const HOLD: RaftRequest = { type: 'hold', ip: 'client', wait: true };

/** A receiver that never replies, and records each request's signal. */
function silent() {
  const signals: (AbortSignal | undefined)[] = [];
  const called: (() => void)[] = [];
  const receive: Receive = (_request, _from, gone) => {
    signals.push(gone);
    for (const tell of called.splice(0)) tell();
    return new Promise(() => {});
  };
  const next = async (): Promise<AbortSignal> => {
    if (signals.length === 0) await new Promise<void>((resolve) => called.push(resolve));
    return signals.shift() as AbortSignal;
  };
  return { receive, next, signals };
}

describe("Over HTTP, the request handler's disconnect signal", () => {
  test('fires when the client is stopped during a long-poll (`hold`) request', async () => {
    const { receive, next } = silent();
    const { ip } = await serve({}, receive);
    const caller = await client();
    const asked = rejection(ask(caller, ip, HOLD));
    const gone = await next();
    expect(gone.aborted).toBe(false);
    await caller.stop();
    await expect.poll(() => gone.aborted).toBe(true);
    expect((await asked).code).toBe('ABORTED');
  });

  test('fires when a long-poll (`hold`) request loses its connection', async () => {
    const { receive, next } = silent();
    const { ip } = await serve({}, receive);
    const body = JSON.stringify(HOLD);
    const socket = await dial(ip);
    socket.write(
      `POST /raft/hold HTTP/1.1\r\nhost: x\r\ncontent-type: application/vnd.raftbeat+json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    );
    const gone = await next();
    expect(gone.aborted).toBe(false);
    socket.destroy();
    await expect.poll(() => gone.aborted).toBe(true);
  });

  test('does not fire after a long-poll (`hold`) request is answered normally', async () => {
    let gone: AbortSignal | undefined;
    const { ip } = await serve({}, async (_request, _from, signal) => {
      gone = signal;
      return SNAPSHOT;
    });
    await post(ip, 'hold', HOLD);
    await new Promise((resolve) => setImmediate(resolve));
    expect(gone?.aborted).toBe(false);
  });

  test('exists only for long-poll (`hold`) requests', async () => {
    const { receive, next } = silent();
    const { ip } = await serve({}, receive);
    void rejection(ask(await client(), ip));
    expect(await next()).toBeUndefined();
  });
});

test('With releaseOnDisconnect, if the leader disconnects, failover happens before the election timeout', async () => {
  const leaderTimeoutMs = 1_000;
  const clock = new PatientClock();
  const members = await freeAddresses(3);
  const holding = new Set<string>();
  let dead = '';

  const peers = members.map((ip) => {
    const server = createServer();
    const transport = new HttpTransport({ server });
    const request = transport.request.bind(transport);
    transport.request = (to, asked, options) => {
      if (asked.type === 'hold' && asked.wait) holding.add(ip);
      return request(to, asked, options);
    };
    const own: Clock = {
      now: () => clock.now(),
      wallNow: () => clock.wallNow(),
      setTimer: (run, ms) => clock.setTimer(() => dead === ip || run(), ms),
      afterMail: (run) => clock.afterMail(run),
    };
    const options = { leaderTimeoutMs, heartbeatMs: 100, releaseOnDisconnect: true };
    const node = new RaftNode({ ...options, ip, members, transport, clock: own });
    cleanups.push(() => closed(server));
    cleanups.push(() => node.stop());
    return { ip, node, server };
  });
  for (const { ip, server } of peers)
    await once(server.listen(Number(ip.split(':')[1]), '127.0.0.1'), 'listening');
  await Promise.all(peers.map(({ node }) => node.start()));
  await clock.until(() => holding.size === 2 && peers.some(({ node }) => node.isLeader()));

  const leader = peers.find(({ node }) => node.isLeader());
  const survivors = peers.filter((peer) => peer !== leader);
  const diedAt = clock.now();
  dead = leader?.ip ?? '';
  void closed(leader?.server as Server);
  await clock.until(() => survivors.some(({ node }) => node.isLeader()));
  expect(clock.now() - diedAt).toBeLessThan(0.75 * leaderTimeoutMs);
});

function closed(server: Server): Promise<unknown> {
  const end = new Promise((resolve) => server.close(resolve));
  server.closeAllConnections();
  return end;
}
