import { RaftError, RaftNode, type RaftNodeOptions } from 'raftbeat';
import { type SimNodeClass, type SimPeer, simulate } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import type { Batch } from '../../../src/core/registry/datum.js';
import type { Revision } from '../../../src/core/revision.js';
import { Ballots } from '../../../src/testing/sim/ballots.js';
import { BeatLists } from '../../../src/testing/sim/beat-lists.js';
import type { CheckName } from '../../../src/testing/sim/checks.js';
import { HeldData } from '../../../src/testing/sim/held-data.js';
import { Ledger } from '../../../src/testing/sim/ledger.js';
import { Promises } from '../../../src/testing/sim/promises.js';
import { Records } from '../../../src/testing/sim/records.js';
import { Part, type Process } from '../../../src/testing/sim/scene.js';

/** Notes which checks failed. */
function notes(): { readonly seen: CheckName[]; readonly report: (check: CheckName) => void } {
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

/** A participant backed by an inert process. */
function partOf(name: string): Part {
  return new Part({ ip: name, name } as Process, '', {} as SimPeer);
}

const NOTHING = { term: 0, seq: 0 };
const NO_BASE = { revision: NOTHING, stampFloor: 0, datums: new Map() };

/** A batch that publishes `value` under `key`. */
function batch(term: number, seq: number, value: string): Batch {
  return { revision: { term, seq }, ops: [{ key: 'key', value: JSON.stringify(value), timestamp: seq }] };
}

/** Persists batch `added` after revision `behind` on each of `ips`. */
function save(ledger: Ledger, ips: readonly string[], added: Batch, behind: Revision): void {
  for (const ip of ips) {
    ledger.appended(ip, added, behind);
    ledger.durable(ip, { append: [added] });
  }
}

describe('each check fires', () => {
  test('S1, for two winners in a term and for a winner without a quorum', () => {
    const { seen, report } = notes();
    const ballots = new Ballots(report, () => new Set(['a', 'b', 'c']));
    const granted = {
      ip: '',
      voteFor: 'a',
      term: 1,
      leaderDueMs: 0,
      heartbeatDueMs: 0,
      state: 'FOLLOWER',
      granted: true,
    } as const;
    const a = partOf('a');
    ballots.asks(a, 7, 1, 0);
    ballots.answered(a, 'b', { ...granted, round: 7 });
    ballots.campaigns(a, 1, false);
    ballots.answered(a, 'b', granted);
    ballots.won(a, 1);
    expect(seen).toEqual([]);
    ballots.won(partOf('b'), 1);
    expect(seen).toEqual(['S1', 'S1']);
  });

  test('S2, for a leader without a quorum of promises and for a vote that breaks a promise', () => {
    const { seen, report } = notes();
    const promises = new Promises(report, 0);
    const voters = new Set(['a', 'b', 'c']);
    promises.acknowledged('b', 'a', { at: 0, order: 1 }, 100);
    promises.leads('a', voters, 100);
    promises.granted('b', 'c', 'votes for', 100);
    expect(seen).toEqual([]);
    promises.leads('a', voters, 101);
    promises.granted('b', 'c', 'votes for', 99);
    expect(seen).toEqual(['S2', 'S2']);
  });

  test('S2, when two nodes claim leadership at once', async () => {
    const liar = nodeThat((node) => {
      node.isLeader = () => node.state === 'LEADER';
    });
    const checks = new Set<CheckName>();
    for (let seed = 1; seed <= 5; seed++) {
      const { violations } = await simulate({ seed, nodes: liar });
      for (const { check } of violations) checks.add(check);
    }
    expect(checks).toContain('S2');
  });

  test('S2, but not for a batched grant that was sent after a later promise', () => {
    const { seen, report } = notes();
    const promises = new Promises(report, 0);
    promises.acknowledged('b', 'a', { at: 10, order: 2 }, 100);
    promises.granted('b', 'c', 'votes for', 20, 1);
    promises.acknowledged('b', 'c', { at: 5, order: 1 }, 100);
    expect(seen).toEqual([]);
    promises.granted('b', 'c', 'votes for', 20, 3);
    expect(seen).toEqual(['S2']);
  });

  test('S2, but not for a grant to a node whose heartbeat is still unanswered', () => {
    const { seen, report } = notes();
    const promises = new Promises(report, 0);
    promises.acknowledged('b', 'a', { at: 0, order: 1 }, 100);
    const arrival = { at: 10, order: 2 };
    promises.waits('b', 'c', arrival);
    promises.granted('b', 'c', 'votes for', 20, 3);
    expect(seen).toEqual([]);
    promises.waitsNoMore(arrival);
    promises.granted('b', 'c', 'votes for', 20, 3);
    expect(seen).toEqual(['S2']);
  });

  test('S3 and S4, when a host accepts a heartbeat from an old or unsaved term', () => {
    const { seen, report } = notes();
    const records = new Records(report);
    const saved = { term: 2, voteFor: null };
    records.told('a', saved, saved);
    records.told('a', { term: 1, voteFor: null }, saved, null);
    expect(seen).toEqual([]);
    records.told('a', { term: 1, voteFor: null }, saved, records.toldBy('a'));
    records.told('a', { term: 3, voteFor: null }, saved, records.toldBy('a'));
    expect(seen).toEqual(['S3', 'S4']);
  });

  test('ERROR, when a host reuses a list version or sends a delta against an unsent one', () => {
    const { seen, report } = notes();
    const lists = new BeatLists(report);
    const beats = { ip: 'a', process: 1, leaderTimeoutMs: 500, sentAt: 0, since: 0, version: 1, unled: [] };
    lists.sent({ ...beats, led: [{ group: 'g', term: 1 }] });
    lists.sent({ ...beats, since: 1, version: 2, led: [{ group: 'h', term: 4 }], unled: ['g'] });
    expect(seen).toEqual([]);
    expect([...lists.of({ ...beats, version: 2, led: [] })]).toEqual([['h', 4]]);
    lists.sent({ ...beats, version: 2, led: [] });
    lists.sent({ ...beats, since: 7, version: 8, led: [] });
    expect(seen).toEqual(['ERROR', 'ERROR']);
  });

  test('S3, when a term decreases', () => {
    const { seen, report } = notes();
    const records = new Records(report);
    records.compare('a', 'saved', null, { term: 2, voteFor: null });
    expect(seen).toEqual([]);
    records.compare('a', 'saved', { term: 2, voteFor: null }, { term: 1, voteFor: null });
    expect(seen).toEqual(['S3']);
  });

  test('S4, when a vote changes within a term, and when it is sent before it is saved', () => {
    const { seen, report } = notes();
    const records = new Records(report);
    records.told('a', { term: 1, voteFor: 'b' }, { term: 1, voteFor: 'b' });
    records.told('a', { term: 1, voteFor: 'c' }, { term: 1, voteFor: 'c' });
    expect(seen).toEqual(['S4']);
    records.told('d', { term: 1, voteFor: 'b' }, { term: 1, voteFor: null });
    expect(seen).toEqual(['S4', 'S4']);
  });

  test('L1, when there is no leader after the faults', async () => {
    const shy = nodeThat((node) => {
      Object.defineProperty(node, 'leader', { value: null });
    });
    const { violations } = await simulate({ seed: 1, nodes: shy, faults: [] });
    expect(violations.map(({ check }) => check)).toEqual(['L1']);
  });

  test('L2, when a term is raised without pre-votes', () => {
    const { seen, report } = notes();
    const ballots = new Ballots(report, () => new Set(['a', 'b', 'c']));
    const a = partOf('a');
    a.orders.add(3);
    ballots.campaigns(a, 4, true);
    ballots.isIn('b', 4);
    expect(seen).toEqual([]);
    ballots.isIn('b', 5);
    ballots.campaigns(a, 5, false);
    expect(seen).toEqual(['L2', 'L2']);
  });

  test('COMMIT, for two batches at one seq and for a commit without a quorum', () => {
    const { seen, report } = notes();
    const ledger = new Ledger(report, new Set(['a', 'b', 'c']), undefined);
    save(ledger, ['a', 'b'], batch(1, 1, 'x'), NOTHING);
    ledger.committed('a', { term: 1, seq: 1 }, 1);
    save(ledger, ['a', 'b'], batch(1, 2, 'y'), { term: 1, seq: 1 });
    expect(seen).toEqual([]);
    ledger.committed('b', { term: 2, seq: 1 }, 2);
    save(ledger, ['a'], batch(1, 3, 'z'), { term: 1, seq: 2 });
    ledger.committed('a', { term: 1, seq: 3 }, 1);
    expect(seen).toEqual(['COMMIT', 'COMMIT']);
  });

  test('COMMIT, when a later leader lacks a committed batch', () => {
    const { seen, report } = notes();
    const ledger = new Ledger(report, new Set(['a', 'b', 'c']), undefined);
    save(ledger, ['a', 'b'], batch(1, 1, 'x'), NOTHING);
    ledger.committed('a', { term: 1, seq: 1 }, 1);
    ledger.won('c', 1, new HeldData());
    expect(seen).toEqual([]);
    ledger.won('c', 2, new HeldData());
    expect(seen).toEqual(['COMMIT']);
  });

  test('BASE, when an installed snapshot differs from the committed data', () => {
    const { seen, report } = notes();
    const ledger = new Ledger(report, new Set(['a']), undefined);
    save(ledger, ['a'], batch(1, 1, 'x'), NOTHING);
    ledger.committed('a', { term: 1, seq: 1 }, 1);
    const held = new HeldData({ base: NO_BASE, tail: [batch(1, 1, 'x')] });
    held.fold(1);
    ledger.takes('b', held.copyBase(), 1);
    expect(seen).toEqual([]);
    ledger.takes('b', { ...held.copyBase(), stampFloor: 7 }, 1);
    expect(seen).toEqual(['BASE']);
  });

  test('OUTCOME, when a write is wrongly reported as failed or acknowledged', () => {
    const { seen, report } = notes();
    const ledger = new Ledger(report, new Set(['a']), undefined);
    save(ledger, ['a'], batch(1, 1, 'x'), NOTHING);
    ledger.failed('a', 'x', 'NO_LEADER');
    ledger.acknowledged('a', { key: 'key', value: 'x', timestamp: 1, revision: { term: 1, seq: 1 } });
    expect(seen).toEqual(['OUTCOME', 'OUTCOME']);
    ledger.committed('a', { term: 1, seq: 1 }, 1);
    ledger.acknowledged('a', { key: 'key', value: 'x', timestamp: 1, revision: { term: 1, seq: 1 } });
    expect(seen).toHaveLength(2);
  });

  test('LISTEN, when a listener gets a change twice', async () => {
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

  test('LINEAR, when reads are stale', async () => {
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

  test('L3, when writes do not succeed after the faults', async () => {
    const full = nodeThat((node) => {
      node.publish = () => Promise.reject(new RaftError('BUSY', 'always'));
    });
    const { violations } = await simulate({ seed: 1, nodes: full, faults: [], registry: true });
    expect(violations.map(({ check }) => check)).toEqual(['L3']);
  });

  test('JOB, for a step without the lease and for a transfer during a step', async () => {
    const deaf = nodeThat((node) => {
      const whileLeader = node.whileLeader.bind(node);
      const { signal } = new AbortController();
      node.whileLeader = (job) => whileLeader(({ fencingToken }) => job({ signal, fencingToken }));
    });
    const hasty = class extends RaftNode {
      constructor(options: RaftNodeOptions) {
        super({ ...options, handoverMs: 0 });
      }
    };
    const seen = new Set<string>();
    for (const nodes of [deaf, hasty]) {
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

  test('ERROR, when a rejection is not handled', async () => {
    const careless = nodeThat((node) => {
      node.on('makeLeader', () => void Promise.reject(new Error('nobody handles this')));
    });
    const { violations } = await simulate({ seed: 1, nodes: careless, faults: [] });
    expect(violations.map(({ check }) => check)).toEqual(['ERROR']);
  });
});
