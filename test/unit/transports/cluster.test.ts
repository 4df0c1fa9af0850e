import { fork } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.ts';
import type { Receive } from '../../../src/runtime/transport.ts';
import type { BusMessage } from '../../../src/transports/bus/bus-message.ts';
import { ClusterHub, ClusterTransport, type IpcPort } from '../../../src/transports/cluster.ts';
import { compiled } from '../../support/compiled.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { slowTest } from '../../support/sweeps.ts';
import { answerPeer, cleanups, PEER, rejection, SNAPSHOT } from '../../support/transports/http.ts';

/** A fake IPC channel that records sent messages. */
class Port extends EventEmitter implements IpcPort {
  readonly sent: unknown[] = [];

  send(message: object, _done?: (error: Error | null) => void): unknown {
    return this.sent.push(message);
  }

  says(message: Partial<BusMessage>): void {
    this.emit('message', { raftbeat: { process: '1', to: null, frame: { h: 1 }, ...message } });
  }
}

function hubOf(count: number) {
  const hub = new ClusterHub();
  const ports = Array.from({ length: count }, () => new Port());
  for (const port of ports) hub.add(port);
  return { hub, ports };
}

async function peer(hub: ClusterHub, ip: string, receive: Receive = answerPeer) {
  const transport = new ClusterTransport({ port: hub.ownPort() });
  cleanups.push(() => transport.stop());
  await transport.start(ip, receive);
  const ask = (to: string, request: RaftRequest = PEER) =>
    transport.request(to, request, { signal: AbortSignal.timeout(PATIENCE_MS) });
  return { transport, ask };
}

test('ClusterHub relays a message only to its recipients, and skips unknown recipients', () => {
  const { ports } = hubOf(3);
  const [a, b, c] = ports as [Port, Port, Port];
  b.says({ from: 'b' });
  expect([a.sent.length, b.sent.length, c.sent.length]).toEqual([1, 0, 1]);
  a.says({ from: 'a', to: ['b', 'x'] });
  expect([a.sent.length, b.sent.length, c.sent.length]).toEqual([1, 1, 1]);
});

test('when a process exits, ClusterHub notifies the other processes exactly once', () => {
  const { ports } = hubOf(2);
  const [a, b] = ports as [Port, Port];
  a.says({ from: 'a', process: '7' });
  b.sent.length = 0;
  a.emit('disconnect');
  a.emit('exit');
  expect(b.sent).toEqual([{ raftbeat: { from: 'a', process: '7', to: null, frame: { end: 1 } } }]);
  b.says({ from: 'b' });
  expect(a.sent).toEqual([]);
});

test.each([null, 'text', {}, { raftbeat: null }, { raftbeat: { from: 'a', to: 'b' } }])(
  'ClusterHub ignores the unrelated or malformed message %j',
  (message) => {
    const { ports } = hubOf(2);
    const [a, b] = ports as [Port, Port];
    a.emit('message', message);
    expect(b.sent).toEqual([]);
  },
);

test('ClusterHub does not duplicate the messages of a process that was added twice', () => {
  const { hub, ports } = hubOf(2);
  const [a, b] = ports as [Port, Port];
  hub.add(a);
  a.says({ from: 'a' });
  expect(b.sent).toHaveLength(1);
});

test('when sending to one process throws, ClusterHub still delivers the message to the other processes', () => {
  const { hub, ports } = hubOf(1);
  const [a] = ports as [Port];
  const gone = new Port();
  gone.send = () => {
    throw new Error('channel closed');
  };
  hub.add(gone);
  const last = new Port();
  hub.add(last);
  a.says({ from: 'a' });
  expect(last.sent).toHaveLength(1);
});

test('when a peer process exits, ClusterTransport immediately ends the pending requests in both directions', async () => {
  const { hub, ports } = hubOf(1);
  const [b] = ports as [Port];
  const signals: (AbortSignal | undefined)[] = [];
  const a = await peer(hub, 'a', (_request, _from, gone) => {
    signals.push(gone);
    return new Promise(() => {});
  });
  await vi.waitUntil(() => b.sent.length > 0, PATIENCE_MS);
  b.says({ from: 'b', to: ['a'], frame: { q: 1, m: { type: 'hold', ip: 'b', wait: true } } });
  await expect.poll(() => signals).toHaveLength(1);
  const asked = rejection(a.ask('b'));
  expect(signals[0]?.aborted).toBe(false);
  b.emit('exit');
  expect((await asked).code).toBe('UNREACHABLE');
  expect(signals[0]?.aborted).toBe(true);
});

test('when a peer process exits, requests to its replacement are unaffected', async () => {
  const { hub, ports } = hubOf(2);
  const [former, next] = ports as [Port, Port];
  const a = await peer(hub, 'a');
  await vi.waitUntil(() => next.sent.length > 0, PATIENCE_MS);
  former.says({ from: 'b', process: '1' });
  next.says({ from: 'b', process: '2' });
  await setImmediate(); // Deliver both messages.
  const asked = a.ask('b');
  former.emit('exit');
  const id = await vi.waitUntil(() => JSON.stringify(next.sent).match(/"q":(\d+)/)?.[1], PATIENCE_MS);
  next.says({ from: 'b', process: '2', to: ['a'], frame: { a: Number(id), m: SNAPSHOT } });
  expect(await asked).toEqual(SNAPSHOT);
});

test('the ClusterTransport constructor throws if the process has no IPC channel', () => {
  expect(() => new ClusterTransport({ port: new EventEmitter() })).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION' }),
  );
});

slowTest("nodes in child processes elect a new leader when the leader's process is killed", async () => {
  const members = ['one', 'two', 'three'];
  const hub = new ClusterHub();
  const program = await compiled(new URL('cluster-peer.ts', import.meta.url));
  const children = new Map(
    members.map((ip) => {
      const child = fork(program, [ip, members.join()]);
      cleanups.push(() => child.kill('SIGKILL'));
      hub.add(child);
      return [ip, { child, knows: '' }];
    }),
  );
  for (const each of children.values())
    each.child.on('message', (message: { knows?: string }) => {
      if (message.knows !== undefined) each.knows = message.knows;
    });
  const known = () => new Set([...children.values()].map(({ knows }) => knows));
  await expect.poll(() => [...known()].join()).toMatch(/^\w+$/);
  const [first = ''] = known();
  children.get(first)?.child.kill('SIGKILL');
  children.delete(first);
  await expect.poll(() => known().has(first) || known().size > 1).toBe(false);
});

test('when a process has not read its messages for one second, ClusterHub drops further messages to it', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  cleanups.push(() => vi.useRealTimers());
  const { ports } = hubOf(2);
  const [a, b] = ports as [Port, Port];
  const taken: ((error: null) => void)[] = [];
  b.send = (message, done) => {
    b.sent.push(message);
    if (done !== undefined) taken.push(done);
    return false;
  };
  for (let tenth = 0; tenth < 100; tenth++) {
    a.says({ from: 'a' });
    vi.advanceTimersByTime(100);
  }
  expect(b.sent).toHaveLength(11);
  for (const done of taken) done(null);
  a.says({ from: 'a' });
  expect(b.sent).toHaveLength(12);
});
