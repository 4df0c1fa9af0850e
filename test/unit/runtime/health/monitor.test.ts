import type { RaftWarning } from 'raftbeat';
import { expect, test } from 'vitest';
import { resolveTiming } from '../../../../src/core/timing.ts';
import { HealthMonitor, type Monitored } from '../../../../src/runtime/health/monitor.ts';
import { A, B, C, L, TIMING } from '../../../support/constants.ts';
import { leaderOf } from '../../../support/core/helpers.ts';
import { World } from '../../../support/virtual/time.ts';

const voter = (ip: string) => ({ ip, priority: 1, observer: false });
const observer = (ip: string) => ({ ...voter(ip), observer: true });

/** Returns the monitor of node `A`, which has no leader and whose requests all fail. */
function setUp(owner: Partial<Monitored> = {}) {
  const world = new World();
  const clock = world.host();
  const warnings: RaftWarning[] = [];
  const transport = { start: async () => {}, stop: async () => {}, request: () => Promise.reject() };
  const self = { ...voter(A), silentMs: 0, problem: null, noVote: null };
  const view = { headline: '', isHost: false, self, peers: [], leadingMs: 0, jobFaults: [] };
  const monitor: HealthMonitor = new HealthMonitor(
    { ip: A, transport, clock, random: () => 0, timing: resolveTiming(TIMING) },
    {
      kind: 'node',
      members: () => [voter(A), voter(B)],
      awaited: () => [],
      health: () => monitor.assess({ ...view, role: 'leaderless' }),
      warn: (warning) => warnings.push(warning),
      error: () => {},
      ...owner,
    },
  );
  return { world, clock, monitor, warnings };
}

test.each([
  [false, [{ code: 'NO_LEADER', message: expect.stringContaining(`${A} is waiting for ${B}`) }]],
  [true, []],
])(
  'a new cluster warns early only about a member that is down (member is running: %s)',
  async (isRunning, expected) => {
    const { world, monitor, warnings } = setUp({ awaited: () => [{ ip: B, isRunning }] });
    monitor.start(0);
    monitor.setLeaderless(true);
    await world.advance(1.5 * L);
    expect(warnings).toEqual(expected);
  },
);

test.each(['has not finished starting', 'has stopped'])(
  'a node that %s emits no NO_LEADER',
  async (state) => {
    const { world, monitor, warnings } = setUp();
    if (state === 'has stopped') {
      monitor.start(0);
      monitor.stop();
    }
    monitor.setLeaderless(true);
    await world.advance(6 * L);
    expect(warnings).toEqual([]);
  },
);

test('a fake clock that skips ahead causes no EVENT_LOOP_DELAY', async () => {
  const { world, clock, monitor, warnings } = setUp();
  monitor.start(0);
  clock.stall();
  await world.advance(3 * L);
  clock.resume();
  await world.advance(L);
  expect(warnings).toEqual([]);
});

test('the uptime counts from the start', async () => {
  const { world, monitor } = setUp();
  await world.advance(500);
  monitor.start(0);
  await world.advance(200);
  expect(monitor.uptimeMs).toBe(200);
});

test.each<[string, number, Partial<Monitored>]>([
  ['one of two voters', L, {}],
  ['the only voter, beside an observer', 0, { members: () => [voter(A), observer(B)] }],
  ['a node under the Nacos rules', 0, { kind: 'nacos' }],
])('the startup wait of %s is %i ms', (_, ms, owner) => {
  const { monitor } = setUp(owner);
  monitor.start(0);
  expect(monitor.startupWaitMs).toBe(ms);
});

const HEARTBEAT = { type: 'beat', peer: leaderOf(B, 1), datums: [] } as const;
const QUERY = { type: 'peer', id: 7, sender: B } as const;
const FOREIGN = [
  { code: 'STRANGER', message: expect.stringContaining(`${B} is an observer here, but leads`) },
];

test.each([
  ['one warning for heartbeats from an observer', [voter(A), observer(B)], true, HEARTBEAT, FOREIGN],
  ['no such warning without a registry', [voter(A), observer(B)], false, HEARTBEAT, []],
  ['no warning for state requests from an observer', [voter(A), observer(B)], true, QUERY, []],
  ['no warning for heartbeats from a voter', [voter(A), voter(B)], true, HEARTBEAT, []],
  ['no warning about unknown peers on a removed node', [voter(C)], true, HEARTBEAT, []],
])('there is %s', (_, members, hasRegistry, request, expected) => {
  const { monitor, warnings } = setUp({ members: () => members, hasRegistry });
  for (let time = 0; time < 5; time++) monitor.checkSender(request, request);
  expect(warnings).toEqual(expected);
});
