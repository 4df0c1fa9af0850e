import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { ChaosReport } from './chaos-run.ts';
import { check } from './check.ts';
import { type Entry, Journal, type Line, readLines } from './records.ts';

const EMPTY_REPORT: ChaosReport = {
  rounds: [],
  accepted: [],
  rejected: 0,
  failedFaults: [],
  unexpectedEvents: [],
};

/** Builds journals with entries one microsecond apart. */
function journals(lines: readonly (readonly [ip: string, entry: Entry])[]): Map<string, Line[]> {
  const all = new Map<string, Line[]>();
  for (const [at, [ip, entry]] of lines.entries())
    all.set(ip, [...(all.get(ip) ?? []), { at, ...entry } as Line]);
  return all;
}

function violationsIn(
  lines: Parameters<typeof journals>[0],
  report: Partial<ChaosReport> = {},
): readonly string[] {
  return check(journals(lines), { ...EMPTY_REPORT, ...report }).violations;
}

const leads = (ip: string, token: number, at: number) =>
  [ip, { is: 'leads', token, at, until: at + 1 }] as const;
const term = (ip: string, term: number) => [ip, { is: 'term', term }] as const;
const vote = (ip: string, term: number, candidate: string) => [ip, { is: 'vote', term, candidate }] as const;
const start = (ip: string, disk = 0) => [ip, { is: 'start', disk }] as const;

describe('the chaos checker', () => {
  test('detects two leaders in one term', () => {
    expect(violationsIn([leads('a', 1, 0), leads('b', 1, 90)])).toEqual(['S1: a and b both led in term 1']);
    expect(violationsIn([['a', { is: 'beats', term: 1 }], leads('b', 1, 90)])).toHaveLength(1);
  });

  test('detects split brain when two leadership periods overlap fully or partly', () => {
    expect(
      violationsIn([leads('a', 1, 0), leads('a', 1, 50), leads('b', 2, 20), leads('b', 2, 40)]),
    ).toHaveLength(1);
    expect(
      violationsIn([leads('a', 1, 0), leads('a', 1, 30), leads('b', 2, 20), leads('b', 2, 40)]),
    ).toHaveLength(1);
  });

  test('detects a term that decreases across a restart', () => {
    expect(violationsIn([start('a'), term('a', 5), start('a'), term('a', 4)])).toEqual([
      'S3: a reported term 4 after term 5',
    ]);
  });

  test('detects a second vote in one term, even across a restart', () => {
    expect(violationsIn([start('a'), vote('a', 3, 'b'), start('a'), vote('a', 3, 'c')])).toEqual([
      'S4: a voted for b and for c in term 3',
    ]);
  });

  test('treats an impossibly high term as evidence of a forged message', () => {
    expect(violationsIn([term('a', 1_000_000_000)])).toEqual(['a accepted a forged message']);
  });

  test('detects a forbidden error code, such as STORE_CORRUPT', () => {
    expect(violationsIn([['a', { is: 'error', code: 'STORE_CORRUPT', message: 'bad checksum' }]])).toEqual([
      'a: STORE_CORRUPT: bad checksum',
    ]);
  });

  test('detects an accepted write whose fencing token is stale or belongs to another leader', () => {
    const accepted = [
      { ip: 'b', token: 2 },
      { ip: 'a', token: 1 },
    ];
    expect(violationsIn([], { accepted })).toEqual(['the ledger accepted token 1 after token 2']);
    expect(violationsIn([leads('a', 2, 0)], { accepted: [{ ip: 'b', token: 2 }] })).toHaveLength(1);
  });

  test('detects a lost acknowledged write', () => {
    const call = { type: 'publish', key: 'k', value: 'v' } as const;
    const read = { type: 'read', key: 'k' } as const;
    const written = [
      ['a', { is: 'call', id: 1, call }],
      ['a', { is: 'return', id: 1, output: 1 }],
      ['b', { is: 'call', id: 1, call: read }],
    ] as const;
    expect(violationsIn([...written, ['b', { is: 'return', id: 1, output: null }]])).toHaveLength(1);
    expect(
      violationsIn([...written, ['b', { is: 'return', id: 1, output: { value: 'v', timestamp: 1 } }]]),
    ).toEqual([]);
  });

  test('detects slow recovery after the faults end', () => {
    const rounds = [{ faults: ['SIGKILL'], recoveryMs: 60_000 }];
    expect(violationsIn([], { rounds })).toEqual(['L1: 60000 ms without a leader after SIGKILL']);
  });

  test('allows different leaders whose leadership periods do not overlap', () => {
    expect(violationsIn([leads('a', 1, 0), leads('a', 1, 20), leads('b', 2, 21), leads('a', 3, 30)])).toEqual(
      [],
    );
  });

  test('allows a node to repeat its vote, or to vote differently after its disk is wiped', () => {
    expect(violationsIn([start('a'), vote('a', 3, 'b'), vote('a', 3, 'b')])).toEqual([]);
    const lines = [
      start('a'),
      term('a', 3),
      vote('a', 3, 'b'),
      start('a', 1),
      term('a', 0),
      vote('a', 3, 'c'),
    ];
    expect(violationsIn(lines)).toEqual([]);
  });

  test('allows a registry call to have no reply if the calling process died', () => {
    const call = { type: 'publish', key: 'k', value: 'v' } as const;
    const lines = [
      start('a'),
      ['a', { is: 'call', id: 1, call }],
      start('a'),
      ['a', { is: 'call', id: 1, call: { type: 'read', key: 'k' } }],
      ['a', { is: 'return', id: 1, output: null }],
    ] as const;
    expect(violationsIn(lines)).toEqual([]);
  });
});

test("reading the chaos test's journal skips a half-written line", () => {
  const path = join(mkdtempSync(join(tmpdir(), 'raftbeat-test-')), 'journal');
  new Journal(path).write({ at: 1, is: 'term', term: 1 });
  appendFileSync(path, '{"at":2,"is":"term"');
  new Journal(path).write({ at: 3, is: 'term', term: 3 });
  expect(readLines(path)).toEqual([
    { at: 1, is: 'term', term: 1 },
    { at: 3, is: 'term', term: 3 },
  ]);
  rmSync(dirname(path), { recursive: true });
});
