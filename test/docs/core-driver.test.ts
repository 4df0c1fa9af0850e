// Runs the recipe that core.md links to.
import {
  MemoryNetwork,
  RaftError,
  RaftNode,
  RaftPeerSet,
  type RaftStore,
  type Receive,
  type Transport,
} from 'raftbeat';
import { beforeEach, expect, test, vi } from 'vitest';
import { driveCore } from '../../examples/recipes/core-driver.ts';
import { A, B, C, L } from '../support/constants.ts';
import { candidate, leaderOf } from '../support/core/helpers.ts';
import { fakeTimers } from '../support/fake-timers.ts';
import { TestStore } from '../support/virtual/store.ts';

const MEMBERS = [A, B, C];
const advance = vi.advanceTimersByTimeAsync;

beforeEach(() => fakeTimers());

async function start(transport: Transport, store = new TestStore(), members = MEMBERS) {
  const peers = new RaftPeerSet({ local: A, members });
  const errors: string[] = [];
  peers.on('error', ({ code }) => errors.push(code));
  return { peers, errors, store, ...(await driveCore(peers, transport, store, L)) };
}

/** A transport whose requests get no reply. */
function silentTransport() {
  return {
    start: vi.fn(async (_local: string, _receive: Receive) => {}),
    request: vi.fn<Transport['request']>(
      (_to, _request, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', reject)),
    ),
    stop: vi.fn(async () => {}),
  };
}

/** Starts a core whose peers are silent, and advances past its startup wait. */
async function startAlone(store?: TestStore) {
  const transport = silentTransport();
  const driver = await start(transport, store);
  await advance(3 * L);
  const receive = (request: object) => transport.start.mock.calls[0]![1](request, 'test');
  const askVote = (ip: string) => receive({ type: 'vote', peer: candidate(ip, 5) });
  return { ...driver, transport, receive, askVote };
}

test('the core founds a cluster with two nodes, leads, is replaced, and votes after a restart', async () => {
  const network = new MemoryNetwork();
  const nodes = [B, C].map(
    (ip) => new RaftNode({ ip, members: MEMBERS, leaderTimeoutMs: L, transport: network.transport() }),
  );
  const leadingNodes = () => nodes.filter((node) => node.isLeader());
  const first = await start(network.transport(), new TestStore(null));
  await Promise.all([...nodes.map((node) => node.start()), advance(10 * L)]);
  await Promise.all([leadingNodes()[0]?.resign(A), advance(3 * L)]);
  expect(first.isLeader()).toBe(true);
  expect(nodes.map(({ leader }) => leader?.ip)).toEqual([A, A]);

  await first.stop();
  expect(first.isLeader()).toBe(false);
  await advance(10 * L);
  const second = await start(network.transport(), first.store);
  await advance(2 * L);
  const { ip } = leadingNodes()[0]!;
  expect(second.peers.leader?.ip).toBe(ip);

  network.isolate(ip);
  await advance(10 * L);
  expect([second, ...nodes].filter((one) => one.isLeader())).toHaveLength(1);
  expect([...first.errors, ...second.errors]).toEqual([]);
  await Promise.all([...[second, ...nodes].map((one) => one.stop()), advance(10 * L)]);
});

test('a sole voter leads until its store is taken over', async () => {
  const store = new TestStore(null);
  const open = vi.spyOn(store as RaftStore, 'open');
  const { isLeader, peers, errors } = await start(silentTransport(), store, [A]);
  await advance(3 * L);
  expect(isLeader()).toBe(true);
  open.mock.calls[0]![1]!(new RaftError('STORE_IN_USE', 'another process has the store'));
  expect({ isLeader: isLeader(), leader: peers.leader, errors }).toEqual({
    isLeader: false,
    leader: null,
    errors: ['STORE_IN_USE'],
  });
});

test('after a restart, the core gives no second vote in the same term', async () => {
  const first = await startAlone();
  expect(await first.askVote(B)).toMatchObject({ granted: true });
  await first.stop();
  const second = await startAlone(first.store);
  expect(await second.askVote(C)).toMatchObject({ granted: false, term: 5, voteFor: B });
});

test('after a pause that outlasts the lease, isLeader() is false before any timer runs', async () => {
  const network = new MemoryNetwork();
  const members = [A, { ip: B, priority: 0 }];
  const voter = new RaftNode({ ip: B, members, leaderTimeoutMs: L, transport: network.transport() });
  const peers = new RaftPeerSet({ local: A, members });
  const { isLeader, stop } = await driveCore(peers, network.transport(), new TestStore(null), L);
  await Promise.all([voter.start(), advance(10 * L)]);
  expect(isLeader()).toBe(true);
  const resumedAt = performance.now() + L;
  const now = vi.spyOn(performance, 'now').mockReturnValue(resumedAt);
  expect(isLeader()).toBe(false);
  now.mockRestore();
  await Promise.all([stop(), voter.stop(), advance(10 * L)]);
});

test('a reply and the next input wait for the save', async () => {
  const { store, askVote } = await startAlone();
  store.hangs = true;
  const replies: unknown[] = [];
  for (const ip of [B, C]) void askVote(ip).then((reply) => replies.push(reply));
  await advance(L);
  expect(replies).toEqual([]);
  expect(store.asked).toMatchObject([{ term: 5, voteFor: B }]);
  store.release();
  await advance(1);
  expect(replies).toMatchObject([{ granted: true }, { granted: false }]);
});

test('the outputs of saved() are executed at once', async () => {
  const transport = silentTransport();
  const peers = new RaftPeerSet({ local: A, members: [A, { ip: B, observer: true }] });
  const won = vi.fn();
  await driveCore(peers.on('leaderElectFinished', won), transport, new TestStore(), L);
  for (let ms = 0; ms < 3 * L && won.mock.calls.length === 0; ms++) await advance(1);
  expect(transport.request.mock.lastCall?.[1].type).toBe('beat');
});

test('after a failed save, the core neither votes nor sends', async () => {
  const { store, askVote, errors, transport } = await startAlone();
  vi.spyOn(store, 'save').mockRejectedValueOnce(new Error('the disk is full'));
  transport.request.mockClear();
  expect([await askVote(B), await askVote(B)]).toMatchObject(Array(2).fill({ code: 'NOT_RUNNING' }));
  await advance(5 * L);
  expect(errors).toEqual(['STORE_FAILED']);
  expect(transport.request).not.toHaveBeenCalled();
});

test('with an empty store, the core asks its peers before it votes', async () => {
  const { askVote, transport } = await startAlone(new TestStore(null));
  expect(await askVote(B)).toMatchObject({ code: 'REJOINING' });
  expect(transport.request.mock.lastCall?.[1]).toEqual({ type: 'peer', id: expect.any(Number), sender: A });
});

test('the core adopts the term of an error reply', async () => {
  const { store, transport } = await startAlone();
  transport.request.mockResolvedValue({ code: 'OUT_OF_DATE', message: 'the term is old', term: 9 });
  await advance(3 * L);
  expect(store.state?.term).toBe(9);
});

test('rejected requests and timeouts do not halt the driver', async () => {
  const { receive, askVote, errors, transport } = await startAlone();
  expect(transport.request.mock.calls[0]![2].signal.aborted).toBe(true);
  expect(await receive({ type: 'beat' })).toMatchObject({ code: 'BAD_REQUEST' });
  expect(await askVote('x:1')).toMatchObject({ code: 'UNKNOWN_PEER' });
  expect(await askVote(B)).toMatchObject({ granted: true });
  expect(errors).toEqual([]);
});

test('stop() during a save sends nothing more, and leaves nothing open', async () => {
  const { store, transport, receive, stop, errors } = await startAlone();
  store.hangs = true;
  const reply = receive({ type: 'transfer', peer: leaderOf(B, store.state!.term) });
  await advance(0);
  transport.request.mockClear();
  await stop();
  store.release();
  expect(await reply).toMatchObject({ code: 'NOT_RUNNING' });
  await advance(0);
  expect(transport.request).not.toHaveBeenCalled();
  expect(transport.stop).toHaveBeenCalledOnce();
  expect({ timers: vi.getTimerCount(), isOpen: store.isOpen, errors }).toEqual({
    timers: 0,
    isOpen: false,
    errors: [],
  });
});

test('if the transport cannot start, the store is closed', async () => {
  const [transport, store] = [silentTransport(), new TestStore()];
  transport.start.mockRejectedValue(new Error('the port is in use'));
  await expect(start(transport, store)).rejects.toThrow('the port is in use');
  expect(store.isOpen).toBe(false);
});
