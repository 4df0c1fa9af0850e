import { type Output, RaftCore, type RaftCoreOptions, RaftPeerSet } from 'raftbeat';
import { expect, test } from 'vitest';
import { A, B, C, L } from '../../support/core/cluster.ts';
import { beat, leaderOf, startNode, thrownBy } from '../../support/core/helpers.ts';

const MISSING = undefined as never;
const newPeers = (): RaftPeerSet => new RaftPeerSet({ local: A, members: [A, B, C] });

test.each(['random', 'peers'])(
  'when the option %s is missing, the RaftCore constructor throws an error that names the option',
  (name) => {
    const options: RaftCoreOptions = { peers: newPeers(), random: Math.random, [name]: MISSING };
    const error = thrownBy(() => new RaftCore(options));
    expect(error).toMatchObject({ code: 'BAD_OPTION', message: expect.stringContaining(name) });
  },
);

test('calling tick() or receivedBeat() without `now` throws an error that says what to pass', () => {
  const { core } = startNode();
  for (const input of [() => core.tick(MISSING), () => core.receivedBeat(beat(B, 5), MISSING)])
    expect(input).toThrow(/now .*performance\.now\(\).*undefined/);
  expect(core.peers.leader).toBeNull();
  expect(core.receivedBeat(beat(B, 5), 2 * L)).toMatchObject({ requestTerm: 5 });
});

test.each(['isLeader', 'leaseLeftMs', 'getPeer'] as const)(
  'calling %s twice without `now` emits only one error',
  (query) => {
    const { core, errors } = startNode();
    core[query](MISSING);
    core[query](MISSING);
    expect(errors).toMatchObject([{ message: expect.stringContaining('performance.now()') }]);
  },
);

test('RaftPeerSet calls each listener with the context it was registered with', () => {
  const peers = newPeers();
  const calls: string[] = [];
  function listener(this: { name: string }): void {
    calls.push(this.name);
  }
  const removed = { name: 'removed' };
  peers.on('makeLeader', listener, { name: 'on' });
  peers.once('makeLeader', listener, { name: 'once' });
  peers.addListener('makeLeader', listener, removed);
  peers.makeLeader(leaderOf(B, 1));
  peers.off('makeLeader', listener, removed);
  peers.makeLeader(leaderOf(B, 2));
  expect(calls).toEqual(['on', 'once', 'removed', 'on']);
});

test('a RaftCore with default options accepts a heartbeat that has only the required fields', () => {
  const core = new RaftCore({
    peers: new RaftPeerSet({ local: A, members: [A, B, C] }),
    random: Math.random,
  });
  const reply = core.receivedBeat({ peer: leaderOf(B, 3), datums: [] }, 12_345);
  expect(reply).toMatchObject({ ip: A, state: 'FOLLOWER', term: 3, voteFor: B, requestTerm: 3 });
  const outputs: readonly Output[] = core.takeOutputs();
  expect(outputs).toEqual([{ type: 'save', state: { term: 3, voteFor: B, promisedMs: 500 } }]);
});
