import * as fc from 'fast-check';
import { RaftController, RaftCore, RaftPeerSet, type RaftReply, type StoredState } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { H, IN_USE, L, peer, TIMING } from '../../support/core/cluster.ts';
import { arbitraryRequest } from '../../support/messages.ts';
import { anyJson, FUZZ, prototypes } from './hostile.ts';

/**
 * The roles in which a node is tested. Its cluster consists of `a:1`, `b:1` and `c:1`, and the generated
 * messages use these ids too.
 */
const ROLES = ['starting', 'follower', 'following', 'candidate', 'leader', 'rejoining'] as const;
type Role = (typeof ROLES)[number];

const NOW = 2 * L;

/**
 * Returns a node that is in the given `role`, together with its controller. `captureState` returns a copy of
 * the node's observable state.
 */
function peerIn(role: Role) {
  const peers = new RaftPeerSet({ local: 'a:1', members: ['a:1', 'b:1', 'c:1'] });
  const stored: StoredState | null = role === 'rejoining' ? null : { ...IN_USE, term: 3 };
  const core = new RaftCore({ peers, random: () => 0, timing: TIMING, stored });
  const events: string[] = [];
  for (const name of ['stateChange', 'leaderLost', 'leaderElectFinished', 'makeLeader'] as const) {
    peers.on(name, () => events.push(name));
  }
  core.tick(role === 'starting' ? NOW : 0);
  if (role === 'following') {
    core.receivedBeat({ peer: peer('b:1', { state: 'LEADER', term: 3, voteFor: 'b:1' }), datums: [] }, NOW);
  }
  if (role === 'candidate' || role === 'leader')
    core.receivedTransfer({ peer: peer('b:1', { term: 3 }) }, NOW);
  if (role === 'leader') lead(core);
  settle(core);
  const captureState = () =>
    structuredClone({
      peers: peers.allPeers().map((known) => known.snapshot()),
      leader: peers.leader === null ? null : { ...peers.leader },
      lastLeader: peers.lastLeader,
      answer: core.getPeer(NOW),
      deadline: core.nextDeadline(),
      isLeader: core.isLeader(NOW),
      rejoining: core.rejoining,
      outputs: core.takeOutputs(),
      events,
      // A pre-vote has no side effects. Its reply reveals whether the node still refuses to vote for anyone
      // but its current leader.
      promise: promiseOf(core),
    });
  // The first call refreshes the lazily computed remaining times.
  captureState();
  const controller = new RaftController(async (input) => input(core, NOW));
  return { core, controller, captureState };
}

function promiseOf(core: RaftCore): unknown {
  if (core.rejoining) return null;
  return core.receivedVote({ peer: peer('c:1', { term: 2 ** 52 }), preVote: true, round: 1 }, NOW);
}

function settle(core: RaftCore): void {
  for (let outputs = core.takeOutputs(); outputs.length > 0; outputs = core.takeOutputs()) {
    for (const output of outputs) if (output.type === 'save') core.saved(output.state, NOW);
  }
}

function lead(core: RaftCore): void {
  settle(core);
  for (const ip of ['b:1', 'c:1']) {
    core.receivedVoteReply(ip, { ...peer(ip, { term: 4, voteFor: 'a:1' }), granted: true }, NOW - H);
    core.receivedBeatReply(ip, { ...peer(ip, { term: 4 }), requestTerm: 4, sentAt: NOW }, NOW);
  }
}

/** Whether the reply says that the request had no effect. */
function isRejection(reply: RaftReply): boolean {
  return 'code' in reply || ('granted' in reply && !reply.granted);
}

const role = fc.constantFrom(...ROLES);

describe(`RaftController (seed ${FUZZ.seed})`, () => {
  test('the test fixtures put each node in its intended role', () => {
    expect(ROLES.map((name) => peerIn(name).core.peers.self.state)).toEqual([
      ...['FOLLOWER', 'FOLLOWER', 'FOLLOWER', 'CANDIDATE', 'LEADER', 'FOLLOWER'],
    ]);
    expect(peerIn('leader').core.isLeader(NOW)).toBe(true);
  });

  test('never replies with an internal error, and a rejected request changes nothing', async () => {
    const before = prototypes();
    const codes = new Set<string>();
    await fc.assert(
      fc.property(role, fc.oneof(anyJson, arbitraryRequest), async (name, raw) => {
        const { controller, captureState } = peerIn(name);
        const seen = captureState();
        const reply = await controller.receive(raw);
        if ('code' in reply) codes.add(reply.code);
        expect('code' in reply ? reply.code : '').not.toBe('INTERNAL');
        expect(JSON.stringify(reply).length).toBeLessThan(3_000);
        // The heartbeat of an unlisted leader makes a node step down and stop voting, but never changes its term or vote.
        const { type: kind, peer: from } = Object(raw);
        if ('code' in reply && reply.code === 'UNKNOWN_PEER' && kind === 'beat' && from.state === 'LEADER') {
          const { term, voteFor } = seen.answer;
          expect(captureState()).toMatchObject({ answer: { term, voteFor }, isLeader: false });
          return;
        }
        // One other rejection changes state: a node with an empty store remembers the sender's term, so that
        // fencing tokens keep rising.
        if ('code' in reply && reply.code === 'REJOINING') {
          const {
            type,
            peer: sender,
            preVote,
          } = raw as { type: string; peer: { term: number }; preVote?: boolean };
          if (!(type === 'vote' && preVote)) seen.answer = { ...seen.answer, term: sender.term };
        }
        if (isRejection(reply)) expect(captureState()).toEqual(seen);
      }),
      FUZZ,
    );
    expect(prototypes()).toBe(before);
    expect([...codes]).toContain('BAD_REQUEST');
  });

  test('never lowers the term or changes the vote within a term, for any sequence of requests', async () => {
    await fc.assert(
      fc.property(
        role,
        fc.array(fc.oneof(arbitraryRequest, anyJson), { maxLength: 12 }),
        async (name, all) => {
          const { core, controller } = peerIn(name);
          for (const raw of all) {
            const { term, voteFor } = core.peers.self;
            await controller.receive(raw);
            settle(core);
            const { self } = core.peers;
            expect(self.term).toBeGreaterThanOrEqual(term);
            if (self.term === term && voteFor !== null) expect(self.voteFor).toBe(voteFor);
            expect(core.peers.ips).toEqual(['a:1', 'b:1', 'c:1']);
          }
        },
      ),
      { ...FUZZ, numRuns: Math.ceil(FUZZ.numRuns / 3) },
    );
  });

  test('rejects values that are not JSON', async () => {
    const anything = fc.anything({
      ...{ withBigInt: true, withDate: true, withMap: true, withSet: true, withTypedArray: true },
      ...{ withNullPrototype: true, withObjectString: true, withSparseArray: true, withBoxedValues: true },
    });
    await fc.assert(
      fc.property(role, anything, async (name, raw) => {
        const { controller, captureState } = peerIn(name);
        const seen = captureState();
        expect(await controller.receive(raw)).toMatchObject({ code: 'BAD_REQUEST' });
        expect(captureState()).toEqual(seen);
      }),
      FUZZ,
    );
  });
});
