import { expect, test } from 'vitest';
import { decodeVotingStatus } from '../../../src/wire/voting-status.ts';

const HEALTH = {
  ok: false,
  text: 'b is down',
  failuresTolerated: 1,
  missing: ['b'],
  nonVoting: ['c'],
  eventLoopDelay: { delayMs: 300, suggestedTimeoutMs: 5_000 },
};

const NODE = { ip: 'a', rejoining: false, votes: true, members: [] };
const GROUP_REPORT = {
  uptimeMs: 9_000,
  leaderTimeoutMs: 1_000,
  leaderless: [{ name: 'eu', isNew: true }],
  isBehind: true,
  unopened: [{ ip: 'b', names: ['us'] }],
};
const HOST = {
  ip: 'a',
  rejoining: false,
  members: [],
  groups: 3,
  leads: 2,
  leaderless: 1,
  groupReport: GROUP_REPORT,
};

test('the fields that a bare controller omits get neutral values', () => {
  expect(decodeVotingStatus(NODE)).toEqual({
    ip: 'a',
    isHost: false,
    groups: 0,
    leads: 0,
    leaderless: 0,
    groupReport: null,
    leader: null,
    rejoining: false,
    votes: true,
    isLearner: null,
    startupWaitMs: 0,
    revision: null,
    members: [],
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
  expect(decodeVotingStatus(reply)).toMatchObject({ ...reply, isHost: false });
});

test("every field of a host's state reply is decoded", () => {
  expect(decodeVotingStatus(HOST)).toMatchObject({ ...HOST, isHost: true, votes: null });
});

test.each([
  ['members', NODE],
  ['votes', NODE],
  ['members', HOST],
  ['leaderless', HOST],
  ['groupReport', HOST],
])('a state reply without `%s` is rejected', (name, reply) => {
  expect(() => decodeVotingStatus({ ...reply, [name]: undefined })).toThrow(
    expect.objectContaining({ code: 'BAD_REPLY', message: expect.stringContaining(name) }),
  );
});

test('a job fault keeps its state and its names, but not its message', () => {
  const faults = [
    { state: 'failed' },
    { state: 'retrying', job: 'poll' },
    { state: 'failed', schedule: 'report', group: 'eu' },
  ];
  const jobFaults = faults.map((fault) => ({ ...fault, message: "see this node's log" }));
  expect(decodeVotingStatus({ ...NODE, health: { ...HEALTH, jobFaults } }).jobFaults).toStrictEqual(faults);
});
