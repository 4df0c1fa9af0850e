import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { check } from './check.js';
import { type Entry, Journal, type Line, readLines } from './records.js';
import type { StormReport } from './storm.js';

const CALM: StormReport = { rounds: [], taken: [], refused: 0, undone: [], accidents: [] };

/** Journals of peers whose lines come one microsecond after the other, in this order. */
function journals(lines: readonly (readonly [ip: string, entry: Entry])[]): Map<string, Line[]> {
  const all = new Map<string, Line[]>();
  for (const [at, [ip, entry]] of lines.entries())
    all.set(ip, [...(all.get(ip) ?? []), { at, ...entry } as Line]);
  return all;
}

function found(lines: Parameters<typeof journals>[0], report: Partial<StormReport> = {}): readonly string[] {
  return check(journals(lines), { ...CALM, ...report }).violations;
}

const leads = (ip: string, token: number, at: number) =>
  [ip, { is: 'leads', token, at, until: at + 1 }] as const;
const term = (ip: string, term: number) => [ip, { is: 'term', term }] as const;
const vote = (ip: string, term: number, candidate: string) => [ip, { is: 'vote', term, candidate }] as const;
const start = (ip: string, disk = 0) => [ip, { is: 'start', disk }] as const;

describe('The check of a storm finds', () => {
  test('two leaders of one term', () => {
    expect(found([leads('a', 1, 0), leads('b', 1, 90)])).toEqual(['S1: a and b both led in term 1']);
    expect(found([['a', { is: 'beats', term: 1 }], leads('b', 1, 90)])).toHaveLength(1);
  });

  test('two leaders at one time, also when the one began long before and ended long after', () => {
    expect(found([leads('a', 1, 0), leads('a', 1, 50), leads('b', 2, 20), leads('b', 2, 40)])).toHaveLength(
      1,
    );
    expect(found([leads('a', 1, 0), leads('a', 1, 30), leads('b', 2, 20), leads('b', 2, 40)])).toHaveLength(
      1,
    );
  });

  test('a term that decreases over a restart', () => {
    expect(found([start('a'), term('a', 5), start('a'), term('a', 4)])).toEqual([
      'S3: a told of term 4 after term 5',
    ]);
  });

  test('a second vote in one term, also after a restart', () => {
    expect(found([start('a'), vote('a', 3, 'b'), start('a'), vote('a', 3, 'c')])).toEqual([
      'S4: a voted for b and for c in term 3',
    ]);
  });

  test('a term that only a forged message can have brought', () => {
    expect(found([term('a', 1_000_000_000)])).toEqual(['a believed a forged message']);
  });

  test('an error that can not be', () => {
    expect(found([['a', { is: 'error', code: 'STORE_CORRUPT', message: 'it lies' }]])).toEqual([
      'a: STORE_CORRUPT: it lies',
    ]);
  });

  test('a write that the ledger took out of order, or from who did not lead by its token', () => {
    const taken = [
      { ip: 'b', token: 2 },
      { ip: 'a', token: 1 },
    ];
    expect(found([], { taken })).toEqual(['the ledger took a write of token 1 after one of 2']);
    expect(found([leads('a', 2, 0)], { taken: [{ ip: 'b', token: 2 }] })).toHaveLength(1);
  });

  test('an acknowledged write that nobody sees', () => {
    const call = { type: 'publish', key: 'k', value: 'v' } as const;
    const read = { type: 'read', key: 'k' } as const;
    const written = [
      ['a', { is: 'call', id: 1, call }],
      ['a', { is: 'return', id: 1, output: 1 }],
      ['b', { is: 'call', id: 1, call: read }],
    ] as const;
    expect(found([...written, ['b', { is: 'return', id: 1, output: null }]])).toHaveLength(1);
    expect(found([...written, ['b', { is: 'return', id: 1, output: { value: 'v', timestamp: 1 } }]])).toEqual(
      [],
    );
  });

  test('a cluster that was well again, and had no leader for too long', () => {
    const rounds = [{ faults: ['SIGKILL'], recoveryMs: 60_000 }];
    expect(found([], { rounds })).toEqual(['L1: 60000 ms without a leader after SIGKILL']);
  });
});

describe('The check of a storm lets pass', () => {
  test('leaders that follow each other', () => {
    expect(found([leads('a', 1, 0), leads('a', 1, 20), leads('b', 2, 21), leads('a', 3, 30)])).toEqual([]);
  });

  test('a vote that is repeated, and what a peer does whose disk was emptied', () => {
    expect(found([start('a'), vote('a', 3, 'b'), vote('a', 3, 'b')])).toEqual([]);
    const lines = [
      start('a'),
      term('a', 3),
      vote('a', 3, 'b'),
      start('a', 1),
      term('a', 0),
      vote('a', 3, 'c'),
    ];
    expect(found(lines)).toEqual([]);
  });

  test('a call that its process did not live to see answered', () => {
    const call = { type: 'publish', key: 'k', value: 'v' } as const;
    const lines = [
      start('a'),
      ['a', { is: 'call', id: 1, call }],
      start('a'),
      ['a', { is: 'call', id: 1, call: { type: 'read', key: 'k' } }],
      ['a', { is: 'return', id: 1, output: null }],
    ] as const;
    expect(found(lines)).toEqual([]);
  });
});

test('A journal keeps every line except the one that its process was killed in', () => {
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
