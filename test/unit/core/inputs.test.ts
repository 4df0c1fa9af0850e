import {
  NacosDatums,
  type NacosHost,
  RaftCore,
  type RaftCoreOptions,
  RaftError,
  RaftPeerSet,
  type RulesName,
} from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { MAX_MS } from '../../../src/core/timing.ts';
import { A, B, C, CoreNode, H, IN_USE, L, LEASE, peer, TIMING } from '../../support/core/cluster.ts';
import { ack, beat, candidate, requests, startNode, thrownBy, winner } from '../../support/core/helpers.ts';

describe('RaftCore', () => {
  test.each([Number.NaN, Number.POSITIVE_INFINITY])('rejects an invalid current time (%s)', (now) => {
    expect(thrownBy(() => startNode().core.tick(now)).code).toBe('INTERNAL');
  });

  test('rejects a negative clock jump in wallClockGained()', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    expect(thrownBy(() => node.core.wallClockGained(-1)).code).toBe('INTERNAL');
    node.core.wallClockGained(0);
    expect(node.core.isLeader(2 * L + LEASE - 0.01)).toBe(true);
  });

  test('ignores a clock that goes backwards', () => {
    const { core } = startNode();
    core.tick(L / 2);
    expect(core.getPeer(0).leaderDueMs).toBe(core.getPeer(L / 2).leaderDueMs);
    expect(core.getPeer(L / 2 + 1).leaderDueMs).toBe(core.getPeer(L / 2).leaderDueMs - 1);
    core.receivedBeat(beat(B, 5), 0);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 1.5 * L - 1).granted).toBe(false);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 1.5 * L).granted).toBe(true);
  });

  test('reports the time left on its timers as at least 0 and at most MAX_MS', () => {
    const late = startNode();
    expect(late.core.getPeer(100 * L)).toMatchObject({ leaderDueMs: 0, heartbeatDueMs: 0 });
    const far = startNode({ timing: { ...TIMING, leaderTimeoutMs: MAX_MS } });
    expect(far.core.receivedBeat(beat(B, 5), 2 * MAX_MS)).toMatchObject({ leaderDueMs: MAX_MS });
  });

  test('rounds the time left on its election timer to the nearest millisecond', () => {
    const { core } = startNode();
    const due = core.getPeer(0).leaderDueMs;
    expect(Number.isInteger(due)).toBe(true);
    expect(core.getPeer(0.75).leaderDueMs).toBe(due - 1);
    expect(core.getPeer(1.25).leaderDueMs).toBe(due - 1);
  });

  test('generates integers as pre-vote round numbers and recovery ids', () => {
    const random = () => 0.123456789;
    const asking = startNode({ random });
    asking.core.tick(2 * L);
    const [request] = requests(asking);
    expect(request).toMatchObject({ type: 'vote', preVote: true, round: Math.floor(random() * 2 ** 31) + 1 });
    const empty = new CoreNode(A, [A, B, C], null, { random });
    expect(empty.core.getPeer(0).rejoinId).toBe(Math.floor(random() * 2 ** 48));
  });

  test('reports the stored `promisedMs` in getPeer(), but never less than the election timeout', () => {
    expect(startNode().core.getPeer(1).promisedMs).toBe(L);
    expect(startNode({}, { ...IN_USE, promisedMs: 4 * L }).core.getPeer(1).promisedMs).toBe(4 * L);
    expect(startNode({}, { ...IN_USE, promisedMs: L / 4 }).core.getPeer(1).promisedMs).toBe(L);
  });

  test('echoes the request id in a getPeer() reply', () => {
    const settled = startNode().core.getPeer(1);
    expect(settled).not.toHaveProperty('id');
    expect(settled).not.toHaveProperty('rejoinId');
    expect(startNode().core.getPeer(1, 7)).toMatchObject({ id: 7, empty: false });
  });

  test('does not queue a pending save again when tick() is called or a reply arrives', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5), L);
    expect(node.core.takeOutputs()).toMatchObject([{ type: 'save' }]);
    node.core.receivedPeer(B, peer(B, { term: 5 }), L + H);
    node.core.tick(L + H);
    expect(node.core.takeOutputs()).toEqual([]);
  });

  test('emits an error for a failed request only if the code is CONFLICTING_LEADER', () => {
    const { core } = startNode();
    core.tick(0);
    const reported: string[] = [];
    core.peers.on('error', ({ code }) => reported.push(code));
    for (const code of ['TIMEOUT', 'OUT_OF_DATE', 'CONFLICTING_LEADER'] as const)
      core.requestFailed(B, { type: 'beat', ...beat(A, 5) }, new RaftError(code, 'refused'), 1);
    expect(reported).toEqual(['CONFLICTING_LEADER']);
  });

  test('explains the reason when resign() finds no eligible successor', () => {
    const node = winner(2 * L);
    expect(thrownBy(() => node.core.resign(2 * L, 'x:1')).message).toMatch(/"x:1" is not .*voter/);
    const alone = startNode({}, IN_USE, [A]);
    for (const at of [0, 1]) {
      alone.core.tick(at);
      for (const output of alone.core.takeOutputs())
        if (output.type === 'save') alone.core.saved(output.state, at);
    }
    expect(thrownBy(() => alone.core.resign(2)).message).toContain('no other voter');
  });

  test("omits the `learner` field from its replies if the node's store is intact", () => {
    expect('learner' in startNode().core.getPeer(0, 7)).toBe(false);
  });

  test('ignores `sendBeatOnly = false` when the registry is disabled', () => {
    const { core } = startNode();
    core.sendBeatOnly = false;
    expect(core.sendBeatOnly).toBe(true);
  });

  test('rejects a registry under the Nacos rules', () => {
    expect(thrownBy(() => startNode({ rules: 'nacos', registry: {} })).code).toBe('BAD_OPTION');
  });

  test('requires the `nacosDatums` option under the Nacos rules, and rejects the option otherwise', () => {
    const nacosDatums = (host: NacosHost): NacosDatums => new NacosDatums(host);
    const start = (rules: RulesName, options: Partial<RaftCoreOptions>): RaftCore =>
      new RaftCore({
        peers: new RaftPeerSet({ local: A, members: [A], rules }),
        random: () => 0,
        ...options,
      });
    expect(start('nacos', { nacosDatums }).nacosDatums).toBeInstanceOf(NacosDatums);
    expect(start('raftbeat', {}).nacosDatums).toBeNull();
    expect(thrownBy(() => start('nacos', {})).message).toMatch(/^nacosDatums: expected/);
    expect(thrownBy(() => start('raftbeat', { nacosDatums })).message).toMatch(/^nacosDatums: expected/);
  });
});
