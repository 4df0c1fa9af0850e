import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { NacosDatums, RaftCore } from 'raftbeat';
import { afterAll, describe, expect, test } from 'vitest';
import { needsRecordings, recordingsOf } from '../../support/fixtures/recordings.ts';
import { type Plant, planted, wrong } from '../../verification/seeded-bugs/wrong.ts';
import { check, type Model } from './check.ts';
import { readScenarios, type Scenario, type Step } from './format.ts';
import { expect as expectation } from './original.ts';
import { ALL_RULES, type Rule } from './rules.ts';

const data = (version: string, about = 'election'): string =>
  fileURLToPath(new URL(`data/${about}-${version}.jsonl.gz`, import.meta.url));
const root = fileURLToPath(new URL('../../../', import.meta.url));

describe('replaying Nacos recordings', () => {
  test.each([
    ['1.2.1', 'election'],
    ['1.3.2', 'election'],
    ['1.2.1', 'datums'],
    ['1.3.2', 'datums'],
  ])('finds only documented deviations in the sample from Nacos %s (topic: %s)', (version, about) => {
    const report = check(readScenarios(data(version, about)));
    expect(report.mismatches).toEqual([]);
    expect(report.steps).toBe(report.identical + report.explained);
    expect(report.identical).toBeGreaterThan(report.explained);
  });

  test('finds only documented deviations from Nacos 1.2.1 and 1.3.2', (context) => {
    needsRecordings(context);
    const read = (name: string) => readScenarios(recordingsOf(name));
    const share = [...read('v1.3.2/election.jsonl.gz'), ...read('v1.3.2/datums.jsonl.gz')];
    const report = check([
      ...read('v1.2.1/election.jsonl.gz'),
      ...read('v1.2.1/datums.jsonl.gz'),
      ...share.filter((_, at) => at % 8 === 0),
    ]);
    expect(report.mismatches).toEqual([]);
    expect(report.steps).toBeGreaterThan(20_000);
  });
});

describe('the comparison of raftbeat with Nacos recordings', () => {
  const scenarios = [data('1.2.1'), data('1.2.1', 'datums')]
    .flatMap(readScenarios)
    .filter(({ id }) => id.startsWith('x-'));
  const scenario = (id: string): Scenario => scenarios.find((known) => known.id === id) as Scenario;

  test.each<[string, (step: Step) => Partial<Step>]>([
    [
      'a different reply',
      ({ outcome }) => ({ outcome: { value: { ...(outcome.value as object), term: 77 } } }),
    ],
    ['an error instead of a reply', () => ({ outcome: { error: 'no', type: 'IllegalStateException' } })],
    ['a different vote', (step) => ({ after: withLocal(step, { voteFor: '10.0.0.3:8848' }) })],
    ['a different election deadline', (step) => ({ after: withLocal(step, { leaderDueMs: 15_001 }) })],
    [
      'an unexpected leader',
      ({ after }) => ({ after: { ...after, leader: OTHER, leaderIsMapEntry: false } }),
    ],
    ['an extra event', () => ({ events: [{ type: 'MakeLeaderEvent', ip: OTHER.ip, term: 1 }] })],
    [
      'an extra request',
      () => ({ outgoing: [{ id: 99, method: 'GET', target: OTHER.ip, path: '/nacos/v1/ns/raft/peer' }] }),
    ],
    ['an extra random draw', ({ draws = [] }) => ({ draws: [...draws, 1] })],
  ])('reports a mismatch if a recorded step is altered to have %s', (_, alter) => {
    const honest = scenario('x-vote-not-persisted');
    const [first, ...rest] = honest.steps as [Step];
    expect(check([honest]).unexplained).toBe(0);
    const report = check([{ ...honest, steps: [{ ...first, ...alter(first) } as Step, ...rest] }]);
    expect(report.unexplained).toBeGreaterThan(0);
    expect(report.mismatches[0]).toContain('x-vote-not-persisted (1.2.1) step 0 receivedVote');
  });

  test.each([...ALL_RULES].filter((rule) => rule !== 'version'))(
    'fails if the exception for the known deviation "%s" is removed or changed',
    (rule) => {
      const report = check(scenarios);
      const explained = rule === 'D4' ? report.saves : (report.byRule.get(rule) ?? 0);
      expect(explained).toBeGreaterThan(0);
      expect(check(scenarios, lacking(rule)).unexplained).toBeGreaterThanOrEqual(explained);
      expect(check(scenarios, altered(rule)).unexplained).toBeGreaterThanOrEqual(explained);
    },
  );

  test.each<[string, Plant]>([
    [
      'grants a second vote in a term',
      wrong(RaftCore, 'receivedVote', function (right, vote, now) {
        if (vote.peer.term === this.peers.self.term) this.peers.self.voteFor = vote.peer.ip;
        return right(vote, now);
      }),
    ],
    [
      'accepts heartbeats from an older term',
      wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
        const term = Math.max(beat.peer.term, this.peers.self.term);
        return right({ ...beat, peer: { ...beat.peer, term } }, now);
      }),
    ],
    [
      'does not save its state',
      wrong(RaftCore, 'takeOutputs', (right) => right().filter(({ type }) => type !== 'save')),
    ],
    [
      'sends nothing',
      wrong(RaftCore, 'takeOutputs', (right) => right().filter(({ type }) => type !== 'send')),
    ],
    ['counts no votes', wrong(RaftCore, 'receivedVoteReply', () => {})],
    [
      'applies a datum whose term is too low',
      wrong(NacosDatums, 'receivedCommit', (right, { datum, source }, now) =>
        right({ datum, source: { ...source, term: source.term + 1_000 } }, now),
      ),
    ],
    ['lists no keys in heartbeats', wrong(NacosDatums, 'beatKeys', () => [])],
    ['deletes and fetches nothing', wrong(NacosDatums, 'reconcile', () => {})],
    ['ignores acknowledgements', wrong(NacosDatums, 'receivedAck', () => {})],
  ])('detects a faulty Raft core that %s', async (_, plant) => {
    const report = await planted([plant], () => check(scenarios));
    expect(report.unexplained).toBeGreaterThan(0);
  });
});

describe('npm run traces', () => {
  const folder = mkdtempSync(join(tmpdir(), 'raftbeat-traces-'));
  afterAll(() => rmSync(folder, { recursive: true }));
  const run = (...files: string[]) => {
    const args = ['test/compat/traces/run.ts', ...files];
    const { status, stdout } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
    return { status, last: stdout.trimEnd().split('\n').at(-1) };
  };

  test('prints the totals and exits with 0 if all differences from Nacos are documented deviations', () => {
    const { status, last } = run(data('1.3.2'));
    expect(last).toMatch(/^\d+ steps, \d+ identical, \d+ explained, 0 unexplained$/);
    expect(status).toBe(0);
  });

  test('fails on an undocumented difference from Nacos, and on an empty recording', () => {
    const line = JSON.stringify(readScenarios(data('1.2.1'))[0]).replaceAll('"term":1', '"term":3');
    const wrong = join(folder, 'wrong.jsonl.gz');
    writeFileSync(wrong, gzipSync(line));
    const { status, last } = run(wrong);
    expect(last).toMatch(/ [1-9]\d* unexplained$/);
    expect(status).toBe(1);
    writeFileSync(wrong, gzipSync(''));
    expect(run(wrong)).toEqual({ status: 1, last: '0 steps, 0 identical, 0 explained, 0 unexplained' });
  });
});

const OTHER = {
  ip: '10.0.0.2:8848',
  state: 'LEADER',
  term: 1,
  voteFor: null,
  leaderDueMs: 15_000,
  heartbeatDueMs: 5_000,
} as const;

function withLocal({ after }: Step, fields: object): Step['after'] {
  const local = '10.0.0.1:8848';
  return { ...after, peers: { ...after.peers, [local]: { ...after.peers[local], ...fields } as never } };
}

/** Returns a model of Nacos in which the deviation `rule` is turned off. */
function lacking(rule: Rule): Model {
  return (world, step, rules) =>
    expectation(world, step, new Set([...rules].filter((other) => other !== rule)));
}

/** Returns a model of Nacos that expects an extra event in every step that the deviation `rule` affects. */
function altered(rule: Rule): Model {
  return (world, step, rules) => {
    const expected = expectation(world, step, rules);
    if (!expected.used.has(rule)) return expected;
    const { outcome } = expected;
    return { ...expected, outcome: { ...outcome, events: [...outcome.events, 'MakeLeaderEvent x 1'] } };
  };
}
