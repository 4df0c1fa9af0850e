import { RaftError, RaftNode, type RaftNodeOptions } from 'raftbeat';
import { type SimNodeClass, type SimPeer, simulate } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import type { Batch } from '../../../src/core/registry/datum.ts';
import type { Revision } from '../../../src/core/revision.ts';
import type { CheckName } from '../../../src/testing/sim/checks.ts';
import { CommitChecker } from '../../../src/testing/sim/commit-checker.ts';
import { ElectionChecker } from '../../../src/testing/sim/election-checker.ts';
import { GroupLists } from '../../../src/testing/sim/group-lists.ts';
import { HeldData } from '../../../src/testing/sim/held-data.ts';
import { PromiseChecker } from '../../../src/testing/sim/promise-checker.ts';
import { GroupMember, type Process } from '../../../src/testing/sim/state.ts';
import { TermChecker } from '../../../src/testing/sim/term-checker.ts';

/** Returns a `report` callback, and the list of failed checks that it fills. */
function recorder(): { readonly seen: CheckName[]; readonly report: (check: CheckName) => void } {
  const seen: CheckName[] = [];
  return { seen, report: (check) => void seen.push(check) };
}

/** Returns a node class whose instances are patched by `change`. */
function nodeThat(change: (node: RaftNode) => void): SimNodeClass {
  return class extends RaftNode {
    constructor(options: RaftNodeOptions) {
      super(options);
      change(this);
    }
  };
}

/** Returns a group member whose process is a stub. */
function memberOf(name: string): GroupMember {
  return new GroupMember({ ip: name, name } as Process, '', {} as SimPeer);
}

const NOTHING = { term: 0, seq: 0 };
const NO_BASE = { revision: NOTHING, stampFloor: 0, datums: new Map() };

/** Returns a batch that publishes `value`. */
function batch(term: number, seq: number, value: string): Batch {
  return { revision: { term, seq }, ops: [{ key: 'key', value: JSON.stringify(value), timestamp: seq }] };
}

/**
 * Records that each node in `ips` has persisted the batch `added`, whose predecessor is the revision
 * `previous`.
 */
function save(commits: CommitChecker, ips: readonly string[], added: Batch, previous: Revision): void {
  for (const ip of ips) {
    commits.onAppended(ip, added, previous);
    commits.onDurable(ip, { append: [added] });
  }
}

describe('the invariant checker', () => {
  test('reports a violation (S1) when a term has two winners or a node wins without a quorum', () => {
    const { seen, report } = recorder();
    const elections = new ElectionChecker(report, () => new Set(['a', 'b', 'c']));
    const granted = {
      ip: '',
      voteFor: 'a',
      term: 1,
      leaderDueMs: 0,
      heartbeatDueMs: 0,
      state: 'FOLLOWER',
      granted: true,
    } as const;
    const a = memberOf('a');
    elections.onPreVoteRequest(a, 7, { term: 1, voteFor: null }, 0);
    elections.onVoteReply(a, 'b', { ...granted, round: 7 });
    elections.onCampaign(a, 1, false);
    elections.onVoteReply(a, 'b', granted);
    elections.onWin(a, 1);
    expect(seen).toEqual([]);
    elections.onWin(memberOf('b'), 1);
    expect(seen).toEqual(['S1', 'S1']);
  });

  test('reports a violation (S2) when a lease is not backed by a quorum', () => {
    const { seen, report } = recorder();
    const promises = new PromiseChecker(report, 0);
    const voters = new Set(['a', 'b', 'c']);
    promises.onAcknowledged('b', 'a', { at: 0, order: 1 }, 100);
    promises.checkLease('a', voters, 100);
    promises.checkVote('b', 'c', 'votes for', 100);
    expect(seen).toEqual([]);
    promises.checkLease('a', voters, 101);
    promises.checkVote('b', 'c', 'votes for', 99);
    expect(seen).toEqual(['S2', 'S2']);
  });

  test('reports a violation (S2) when two nodes claim leadership at once', async () => {
    const ignoresLease = nodeThat((node) => {
      node.isLeader = () => node.state === 'LEADER';
    });
    const checks = new Set<CheckName>();
    for (let seed = 1; seed <= 5; seed++) {
      const { violations } = await simulate({ seed, nodes: ignoresLease });
      for (const { check } of violations) checks.add(check);
    }
    expect(checks).toContain('S2');
  });

  test("reports a vote for the holder's id", () => {
    const { seen, report } = recorder();
    const promises = new PromiseChecker(report, 0);
    promises.onAcknowledged('b', 'a', { at: 0, order: 1 }, 100);
    promises.checkVote('b', 'a', 'votes for', 99);
    expect(seen).toEqual(['S2']);
  });

  test('reports no lease violation if a node grants a vote request that arrived before the heartbeat', () => {
    const { seen, report } = recorder();
    const promises = new PromiseChecker(report, 0);
    promises.onAcknowledged('b', 'a', { at: 10, order: 2 }, 100);
    promises.checkVote('b', 'c', 'votes for', 20, 1);
    promises.onAcknowledged('b', 'c', { at: 5, order: 1 }, 100);
    expect(seen).toEqual([]);
    promises.checkVote('b', 'c', 'votes for', 20, 3);
    expect(seen).toEqual(['S2']);
  });

  test("allows a node that is still processing a new leader's heartbeat to vote for that leader", () => {
    const { seen, report } = recorder();
    const promises = new PromiseChecker(report, 0);
    promises.onAcknowledged('b', 'a', { at: 0, order: 1 }, 100);
    const arrival = { at: 10, order: 2 };
    promises.onHeartbeatReceived('b', 'c', arrival);
    promises.checkVote('b', 'c', 'votes for', 20, 3);
    expect(seen).toEqual([]);
    promises.onReplied(arrival);
    promises.checkVote('b', 'c', 'votes for', 20, 3);
    expect(seen).toEqual(['S2']);
  });

  test('reports a violation when a host replies with an outdated term (S3) or an unsaved term (S4)', () => {
    const { seen, report } = recorder();
    const terms = new TermChecker(report);
    const saved = { term: 2, voteFor: null };
    terms.onSent('a', saved, saved);
    terms.onSent('a', { term: 1, voteFor: null }, saved, null);
    expect(seen).toEqual([]);
    terms.onSent('a', { term: 1, voteFor: null }, saved, terms.lastSentBy('a'));
    terms.onSent('a', { term: 3, voteFor: null }, saved, terms.lastSentBy('a'));
    expect(seen).toEqual(['S3', 'S4']);
  });

  test("reports a violation (ERROR) when a heartbeat's group list has an invalid version", () => {
    const { seen, report } = recorder();
    const lists = new GroupLists(report);
    const beats = { ip: 'a', process: 1, leaderTimeoutMs: 500, sentAt: 0, since: 0, version: 1, unled: [] };
    lists.onSent({ ...beats, led: [{ group: 'g', term: 1 }] });
    lists.onSent({ ...beats, since: 1, version: 2, led: [{ group: 'h', term: 4 }], unled: ['g'] });
    expect(seen).toEqual([]);
    expect([...lists.coveredBy({ ...beats, version: 2, led: [] })]).toEqual([['h', 4]]);
    lists.onSent({ ...beats, version: 2, led: [] });
    lists.onSent({ ...beats, since: 7, version: 8, led: [] });
    expect(seen).toEqual(['ERROR', 'ERROR']);
  });

  test('reports a violation (S3) when a term decreases', () => {
    const { seen, report } = recorder();
    const terms = new TermChecker(report);
    terms.checkTransition('a', 'saved', null, { term: 2, voteFor: null });
    expect(seen).toEqual([]);
    terms.checkTransition('a', 'saved', { term: 2, voteFor: null }, { term: 1, voteFor: null });
    expect(seen).toEqual(['S3']);
  });

  test('reports a violation (S4) when a vote changes within a term, or is sent before it is saved', () => {
    const { seen, report } = recorder();
    const terms = new TermChecker(report);
    terms.onSent('a', { term: 1, voteFor: 'b' }, { term: 1, voteFor: 'b' });
    terms.onSent('a', { term: 1, voteFor: 'c' }, { term: 1, voteFor: 'c' });
    expect(seen).toEqual(['S4']);
    terms.onSent('d', { term: 1, voteFor: 'b' }, { term: 1, voteFor: null });
    expect(seen).toEqual(['S4', 'S4']);
  });

  test('reports a violation (L1) when there is no leader after the faults have ended', async () => {
    const leaderless = nodeThat((node) => {
      Object.defineProperty(node, 'leader', { value: null });
    });
    const { violations } = await simulate({ seed: 1, nodes: leaderless, faults: [] });
    expect(violations.map(({ check }) => check)).toEqual(['L1']);
  });

  test('reports a violation (L2) when a term is raised without pre-votes', () => {
    const { seen, report } = recorder();
    const elections = new ElectionChecker(report, () => new Set(['a', 'b', 'c']));
    const a = memberOf('a');
    a.transferTerms.add(3);
    elections.onCampaign(a, 4, true);
    elections.checkTermExists('b', 4);
    expect(seen).toEqual([]);
    elections.checkTermExists('b', 5);
    elections.onCampaign(a, 5, false);
    expect(seen).toEqual(['L2', 'L2']);
  });

  test('reports a violation (COMMIT) for conflicting batches or a commit without a quorum', () => {
    const { seen, report } = recorder();
    const commits = new CommitChecker(report, new Set(['a', 'b', 'c']), undefined);
    save(commits, ['a', 'b'], batch(1, 1, 'x'), NOTHING);
    commits.onCommitted('a', { term: 1, seq: 1 }, 1);
    save(commits, ['a', 'b'], batch(1, 2, 'y'), { term: 1, seq: 1 });
    expect(seen).toEqual([]);
    commits.onCommitted('b', { term: 2, seq: 1 }, 2);
    save(commits, ['a'], batch(1, 3, 'z'), { term: 1, seq: 2 });
    commits.onCommitted('a', { term: 1, seq: 3 }, 1);
    expect(seen).toEqual(['COMMIT', 'COMMIT']);
  });

  test('reports a violation (COMMIT) when a later leader lacks a committed batch', () => {
    const { seen, report } = recorder();
    const commits = new CommitChecker(report, new Set(['a', 'b', 'c']), undefined);
    save(commits, ['a', 'b'], batch(1, 1, 'x'), NOTHING);
    commits.onCommitted('a', { term: 1, seq: 1 }, 1);
    commits.onWin('c', 1, new HeldData());
    expect(seen).toEqual([]);
    commits.onWin('c', 2, new HeldData());
    expect(seen).toEqual(['COMMIT']);
  });

  test('reports a violation (BASE) when an installed snapshot differs from the committed data', () => {
    const { seen, report } = recorder();
    const commits = new CommitChecker(report, new Set(['a']), undefined);
    save(commits, ['a'], batch(1, 1, 'x'), NOTHING);
    commits.onCommitted('a', { term: 1, seq: 1 }, 1);
    const held = new HeldData({ base: NO_BASE, tail: [batch(1, 1, 'x')] });
    held.fold(1);
    commits.onSnapshot('b', held.copyBase(), 1);
    expect(seen).toEqual([]);
    commits.onSnapshot('b', { ...held.copyBase(), stampFloor: 7 }, 1);
    expect(seen).toEqual(['BASE']);
  });

  test('reports a violation (OUTCOME) when a client is wrongly told that its write failed or succeeded', () => {
    const { seen, report } = recorder();
    const commits = new CommitChecker(report, new Set(['a']), undefined);
    save(commits, ['a'], batch(1, 1, 'x'), NOTHING);
    commits.onWriteFailed('a', 'x', 'NO_LEADER');
    commits.onWriteAcknowledged('a', { key: 'key', value: 'x', timestamp: 1, revision: { term: 1, seq: 1 } });
    expect(seen).toEqual(['OUTCOME', 'OUTCOME']);
    commits.onCommitted('a', { term: 1, seq: 1 }, 1);
    commits.onWriteAcknowledged('a', { key: 'key', value: 'x', timestamp: 1, revision: { term: 1, seq: 1 } });
    expect(seen).toHaveLength(2);
  });

  test('reports a violation (LISTEN) when a listener gets a change twice', async () => {
    const twice = nodeThat((node) => {
      const listen = node.listen.bind(node);
      node.listen = (pattern, listener) => {
        listen(pattern, listener);
        listen(pattern, listener);
      };
    });
    const { violations } = await simulate({ seed: 1, nodes: twice, faults: [], registry: true });
    expect(violations.map(({ check }) => check)).toEqual(['LISTEN']);
  });

  test('reports a violation (LINEAR) when reads are stale', async () => {
    const lagging = nodeThat((node) => {
      node.readDatum = async (key) => node.getDatum(key);
    });
    const checks = new Set<CheckName>();
    for (let seed = 1; seed <= 5; seed++) {
      const { violations } = await simulate({ seed, nodes: lagging, registry: true });
      for (const { check } of violations) checks.add(check);
    }
    expect([...checks]).toEqual(['LINEAR']);
  });

  test('reports a violation (L3) when writes do not succeed after the faults have ended', async () => {
    const full = nodeThat((node) => {
      node.publish = () => Promise.reject(new RaftError('BUSY', 'always'));
    });
    const { violations } = await simulate({ seed: 1, nodes: full, faults: [], registry: true });
    expect(violations.map(({ check }) => check)).toEqual(['L3']);
  });

  test('reports a violation (JOB) when a job step runs without the lease or overlaps a leadership transfer', async () => {
    const ignoresAbort = nodeThat((node) => {
      const whileLeader = node.whileLeader.bind(node);
      const { signal } = new AbortController();
      node.whileLeader = (job) => whileLeader(({ fencingToken }) => job({ signal, fencingToken }));
    });
    const skipsHandoverWait = class extends RaftNode {
      constructor(options: RaftNodeOptions) {
        super({ ...options, handoverMs: 0 });
      }
    };
    const seen = new Set<string>();
    for (const nodes of [ignoresAbort, skipsHandoverWait]) {
      for (let seed = 1; seed <= 10; seed++) {
        const { violations } = await simulate({ seed, nodes });
        for (const { check, what } of violations) seen.add(`${check}: ${what.replace(/ of term \d+/, '')}`);
      }
    }
    expect(seen).toEqual(
      new Set([
        'JOB: begins a step as the leader without the lease',
        'JOB: transfers leadership while a job step is running',
      ]),
    );
  });

  test('reports a violation (ERROR) for an unhandled rejection', async () => {
    const rejecting = nodeThat((node) => {
      node.on('makeLeader', () => void Promise.reject(new Error('nobody handles this')));
    });
    const { violations } = await simulate({ seed: 1, nodes: rejecting, faults: [] });
    expect(violations.map(({ check }) => check)).toEqual(['ERROR']);
  });
});
