import { describe, expect, test } from 'vitest';
import { B, C, type CoreNode, peer } from '../../support/core/cluster.ts';
import { leaderOf, startNode, thrownBy } from '../../support/core/helpers.ts';

// These tests cover rule D14 of the protocol specification.
describe('when a node fetches the state of a former leader,', () => {
  /**
   * Returns a follower whose leader has changed from node B (term 5) to node C (term 6). The follower is
   * fetching node B's state.
   */
  function changedLeader(): CoreNode {
    const node = startNode();
    node.core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 2);
    return node;
  }
  const fetches = (node: CoreNode) => node.core.takeOutputs().filter((output) => output.type === 'fetchPeer');

  test('at most one request is in flight', () => {
    const node = changedLeader();
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 3);
    expect(fetches(node)).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('the state in the reply is recorded', () => {
    const node = changedLeader();
    node.core.receivedPeer(B, peer(B, { term: 6, voteFor: C }), 3);
    expect(node.core.peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 6, voteFor: C });
  });

  test('the node asks again at the next heartbeat if the former leader still claims to lead', () => {
    const node = changedLeader();
    fetches(node);
    node.core.receivedPeer(B, leaderOf(B, 5), 3);
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 4);
    expect(fetches(node)).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('the node can query that peer again even if the reply has a higher term', () => {
    const node = changedLeader();
    node.core.receivedPeer(B, leaderOf(B, 9), 3);
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 9, voteFor: null });
    expect(node.core.peers.get(B)).toMatchObject({ state: 'LEADER', term: 9 });
    node.core.receivedBeat({ peer: leaderOf(B, 9), datums: [] }, 4);
    fetches(node);
    node.core.receivedBeat({ peer: leaderOf(C, 10), datums: [] }, 5);
    expect(fetches(node)).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('the former leader is recorded as a follower if the request fails', () => {
    const node = changedLeader();
    fetches(node);
    const error = thrownBy(() => node.core.peers.makeLeader(leaderOf('x:1', 1)));
    node.core.requestFailed(B, { type: 'peer' }, error, 3);
    expect(node.core.peers.get(B)?.state).toBe('FOLLOWER');
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 4);
    expect(fetches(node)).toEqual([]);
  });

  test('a late reply or failure does not overwrite newer state from the same peer', () => {
    for (const late of ['answer', 'failure'] as const) {
      const node = changedLeader();
      node.core.receivedBeat({ peer: leaderOf(B, 7), datums: [] }, 3);
      if (late === 'answer') node.core.receivedPeer(B, peer(B, { term: 6 }), 4);
      else
        node.core.requestFailed(
          B,
          { type: 'peer' },
          thrownBy(() => node.core.peers.update(peer('x:1'))),
          4,
        );
      expect(node.core.peers.get(B)).toMatchObject({ state: 'LEADER', term: 7 });
    }
  });

  test('state from an older term is ignored', () => {
    const node = startNode();
    node.core.receivedBeat({ peer: leaderOf(B, 7), datums: [] }, 1);
    node.core.receivedVoteReply(B, { ...peer(B, { term: 6 }), granted: false }, 2);
    node.core.receivedBeatReply(B, { ...peer(B, { term: 6 }), requestTerm: 6 }, 2);
    expect(node.core.peers.get(B)).toMatchObject({ state: 'LEADER', term: 7 });
  });

  test('an unsolicited reply is ignored', () => {
    const node = startNode();
    node.core.receivedPeer(B, leaderOf(B, 5), 1);
    expect(node.core.peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 0 });
  });
});
