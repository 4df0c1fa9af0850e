import { expect, test } from 'vitest';
import { decodeVotingStatus } from '../../../src/wire/voting-status.js';

const SUMMARY = { ok: false, text: 'b is down' };
const HEALTH = {
  ...SUMMARY,
  failuresTolerated: 1,
  missing: ['b'],
  nonVoting: ['c'],
  eventLoopDelay: { delayMs: 300, suggestedTimeoutMs: 5_000 },
};

test('the fields that a state reply omits get neutral values', () => {
  expect(decodeVotingStatus({ ip: 'a' })).toEqual({
    ip: 'a',
    isHost: false,
    groups: 0,
    leads: 0,
    leaderless: 0,
    groupReport: null,
    leader: null,
    rejoining: false,
    votes: null,
    isLearner: null,
    startupWaitMs: 0,
    revision: null,
    memberIds: null,
    members: null,
    health: null,
    jobFaults: [],
    unreached: [],
  });
});

test("every field of a node's state reply is decoded", () => {
  const reply = {
    ip: 'a',
    leader: 'b',
    rejoining: true,
    votes: false,
    isLearner: true,
    startupWaitMs: 400,
    revision: { term: 1, seq: 2 },
    members: [{ ip: 'a', priority: 2, observer: true }],
    health: HEALTH,
  };
  expect(decodeVotingStatus(reply)).toMatchObject({ ...reply, isHost: false, memberIds: ['a'] });
});

test("every field of a host's state reply is decoded", () => {
  const groupReport = {
    uptimeMs: 9_000,
    leaderTimeoutMs: 1_000,
    leaderless: [{ name: 'eu', isNew: true }],
    isBehind: true,
    unopened: [{ ip: 'b', names: ['us'] }],
  };
  const reply = { ip: 'a', groups: 3, leads: 2, leaderless: 1, groupReport };
  expect(decodeVotingStatus(reply)).toMatchObject({ ...reply, isHost: true });
});

test('the state reply of an older version yields its member ids and its health summary', () => {
  const reply = { ip: 'a', peers: [{ ip: 'a' }, { ip: 'b' }], health: SUMMARY };
  const { memberIds, health, jobFaults } = decodeVotingStatus(reply);
  expect([memberIds, health, jobFaults]).toEqual([['a', 'b'], SUMMARY, []]);
});

test('a job fault keeps its state and its names, but not its message', () => {
  const faults = [
    { state: 'failed' },
    { state: 'retrying', job: 'poll' },
    { state: 'failed', schedule: 'report', group: 'eu' },
  ];
  const jobFaults = faults.map((fault) => ({ ...fault, message: "see this node's log" }));
  expect(decodeVotingStatus({ ip: 'a', health: { ...HEALTH, jobFaults } }).jobFaults).toStrictEqual(faults);
});
