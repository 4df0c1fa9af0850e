import type { HostMetrics, RaftMetrics } from 'raftbeat';

const HEALTHY: RaftMetrics['health'] = {
  ok: true,
  text: 'a:1 is the leader',
  failuresTolerated: 1,
  missing: [],
  nonVoting: [],
  eventLoopDelay: null,
  jobFaults: [],
};

const COMMON = {
  ip: 'a:1',
  isRunning: true,
  leaderTimeoutMs: 500,
  leaderChanges: 3,
  electionsBegun: 2,
  electionsWon: 1,
  leadershipsLost: 1,
  sent: { beat: { answered: 40, refused: 1, timedOut: 2, failed: 3 } },
  received: { vote: { answered: 5, refused: 6 }, unknown: { answered: 0, refused: 7 } },
  saves: { count: 8, totalMs: 24, longestMs: 9 },
  errors: { LISTENER_FAILED: 4 },
};

/** Sample metrics from the leader of a three-node cluster in which one follower is down. */
export const LEADER: RaftMetrics = {
  ...COMMON,
  isLeader: true,
  state: 'LEADER',
  term: 6,
  leader: 'a:1',
  leaderSinceMs: 1_700_000_000_000,
  leaseLeftMs: 425,
  health: { ...HEALTHY, ok: false, failuresTolerated: 0, missing: ['c:1'] },
  rejoining: false,
  learning: false,
  queueLength: 10,
  callsWaiting: 11,
  last: { term: 6, seq: 13 },
  committed: { term: 6, seq: 12 },
  datums: 14,
  writes: { ok: 15, CONFLICT: 16 },
  reads: { ok: 17 },
  peers: [
    {
      ip: 'b:1',
      state: 'FOLLOWER',
      term: 6,
      isVoter: true,
      roundTripMs: 2,
      smoothedRoundTripMs: 1.5,
      silentMs: 70,
      problem: null,
      matchSeq: 13,
      isLearner: false,
    },
    {
      ip: 'c"\n\\:1',
      state: 'FOLLOWER',
      term: 5,
      isVoter: true,
      roundTripMs: null,
      smoothedRoundTripMs: null,
      silentMs: null,
      problem: { code: 'UNREACHABLE', message: 'connect ECONNREFUSED', sinceMs: 9_000 },
      matchSeq: 4,
      isLearner: false,
    },
  ],
  changes: [],
};

export const FOLLOWER: RaftMetrics = {
  ...LEADER,
  ip: 'b:1',
  isLeader: false,
  state: 'FOLLOWER',
  leaseLeftMs: 0,
  health: { ...HEALTHY, failuresTolerated: null },
};

/** Sample metrics from the leader of a single-node cluster. */
export const ALONE: RaftMetrics = { ...LEADER, leaseLeftMs: null, peers: [] };

export const HOST: HostMetrics = {
  ...COMMON,
  ip: 'h:1',
  groups: 20,
  leads: 7,
  leaderless: 0,
  leaseLeftMs: 300,
  health: HEALTHY,
  schedules: [
    {
      name: 'eu/<b>report</b>',
      cron: '0 3 * * *',
      timeZone: 'UTC',
      lastDurationMs: 1_000,
      attemptCounts: { succeeded: 1, failed: 1, interrupted: 0 },
      lastRun: {
        scheduledAtMs: 1_700_017_200_000,
        attempt: 2,
        result: 'succeeded',
        startedAtMs: 1_700_017_201_000,
        finishedAtMs: 1_700_017_202_000,
        retryAtMs: null,
      },
      lastSuccessAtMs: 1_700_017_202_000,
      nextRunAtMs: 1_700_103_600_000,
      oldestDueAtMs: 1_700_103_600_000,
    },
    {
      name: 'eu/new',
      cron: '@daily',
      timeZone: 'UTC',
      lastRun: null,
      lastSuccessAtMs: null,
      nextRunAtMs: 1_700_092_800_000,
    },
  ],
  peers: [{ ip: 'i:1', roundTripMs: 2, smoothedRoundTripMs: 1.5, silentMs: 70, problem: null }],
};

/** Returns a stub node that reports fixed metrics. */
export function telling<Metrics>(metrics: Metrics): { metrics(): Metrics } {
  return { metrics: () => metrics };
}

export const STANDBY = { ...LEADER, ip: 'green', isLeader: false, standby: true };
