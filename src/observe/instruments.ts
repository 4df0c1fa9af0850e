import type { RaftErrorCode } from '../core/errors.ts';
import type { HostMetrics, LinkMetrics, RaftMetrics, Tally } from '../wire/metrics-reply.ts';
import { ERROR_CODES } from './error-codes.ts';

/** A `RaftNode`, a `RaftHost`, a `Replica` or the result of `startJobs`. */
export interface Watched {
  metrics(): RaftMetrics | HostMetrics;
}

/** Per-metric labels. Exporters also add `ip`, the local node's id. */
type Label = 'peer' | 'type' | 'outcome' | 'code' | 'schedule' | 'state';

const JOB_STATES = ['failed', 'retrying', 'hung'] as const;

interface Sample {
  readonly labels: Readonly<Partial<Record<Label, string>>>;
  readonly value: number;
}

type Read = (metrics: RaftMetrics | HostMetrics) => readonly Sample[];

export interface Instrument {
  /** The dotted OpenTelemetry name, without the `raftbeat` prefix. */
  readonly name: string;
  /** Counters are monotonic for the life of the process. */
  readonly kind: 'counter' | 'gauge';
  /** A UCUM unit: `s` for seconds, or an annotation in braces for counts. */
  readonly unit: string;
  readonly help: string;
  readonly labels: readonly Label[];
  readonly read: Read;
  /** The value of a gauge that no longer applies, for exporters that cannot remove a series. @default 0 */
  readonly absentValue?: number;
}

const gauge = instrument('gauge');
const counter = instrument('counter');

export const INSTRUMENTS: readonly Instrument[] = [
  gauge('running', '{peer}', 'Whether this node or host is running (1) or not (0)', field('isRunning')),
  gauge(
    'leader',
    '{leader}',
    'Whether this node is the leader and holds a valid lease (1) or not (0)',
    field('isLeader'),
  ),
  gauge(
    'leader_known',
    '{leader}',
    'Whether a leader is known (1) or not (0); a host reports 1 only if every group has a leader',
    (metrics) => [
      { labels: {}, value: Number(isNode(metrics) ? metrics.leader !== null : metrics.leaderless === 0) },
    ],
  ),
  gauge('standby', '{replica}', 'Reported as 1 while mayLead keeps this replica from leading', (metrics) =>
    isStandby(metrics) ? [{ labels: {}, value: 1 }] : [],
  ),
  {
    ...gauge(
      'failures_tolerated',
      '{failure}',
      'Additional voter failures the cluster can tolerate; not reported by followers',
      (metrics) => sampleOf(metrics.health, 'failuresTolerated'),
    ),
    absentValue: -1,
  },
  gauge('term', '{term}', 'Current election term', field('term')),
  gauge('lease.left', 's', 'Time remaining on the leader lease; 0 without a lease', field('leaseLeftMs')),
  gauge(
    'rejoining',
    '{peer}',
    'Whether this node is rejoining with an empty store (1) or not (0)',
    field('rejoining'),
  ),
  gauge(
    'learning',
    '{peer}',
    'Whether this node is excluded from voting after data loss (1) or not (0)',
    field('learning'),
  ),
  gauge('groups', '{group}', 'Number of groups on this host', field('groups')),
  gauge('groups_led', '{group}', 'Number of groups led by this host', field('leads')),
  counter('leader_changes', '{change}', 'Leader changes observed', field('leaderChanges')),
  counter('elections.begun', '{election}', 'Elections started by this node', field('electionsBegun')),
  counter('elections.won', '{election}', 'Elections won by this node', field('electionsWon')),
  counter(
    'leaderships.lost',
    '{leadership}',
    'Times this node lost or gave up leadership',
    field('leadershipsLost'),
  ),
  counter(
    'requests.sent',
    '{request}',
    'Requests sent to peers, by type and outcome',
    ofRequests('sent', { answered: 0, refused: 0, timedOut: 0, failed: 0 }),
    ['type', 'outcome'],
  ),
  counter(
    'requests.received',
    '{request}',
    'Requests received from peers, by type and outcome',
    ofRequests('received', { answered: 0, refused: 0 }),
    ['type', 'outcome'],
  ),
  gauge(
    'round_trip',
    's',
    'Smoothed heartbeat round-trip time to a follower',
    ofFollowers('smoothedRoundTripMs'),
    ['peer'],
  ),
  gauge('peer.silence', 's', 'Time since a follower last responded to this leader', ofFollowers('silentMs'), [
    'peer',
  ]),
  gauge('peer.behind', '{batch}', 'Replication lag of a follower, in batches', behind, ['peer']),
  gauge('revision', '{batch}', 'Sequence number of the last committed registry batch', (metrics) =>
    isNode(metrics) ? sampleOf(metrics.committed, 'seq') : [],
  ),
  gauge('datums', '{datum}', 'Number of keys in the local registry', field('datums')),
  counter(
    'writes',
    '{write}',
    'Registry writes issued on this node, by outcome',
    ofCalls('writes', ['ok', 'BUSY', 'CONFLICT', 'NO_LEADER', 'OUTCOME_UNKNOWN', 'TOO_LARGE']),
    ['outcome'],
  ),
  counter(
    'reads',
    '{read}',
    'Linearizable reads issued on this node, by outcome',
    ofCalls('reads', ['ok', 'NO_LEADER', 'TIMEOUT', 'UNREACHABLE']),
    ['outcome'],
  ),
  gauge('calls.waiting', '{call}', 'Registry reads and writes pending on this leader', field('callsWaiting')),
  gauge(
    'queue.length',
    '{request}',
    'Requests and replies that are queued or waiting for a store write',
    field('queueLength'),
  ),
  counter('saves', '{save}', 'Number of store writes', ({ saves }) => sampleOf(saves, 'count')),
  counter('save.time', 's', 'Total time spent in store writes', ({ saves }) => sampleOf(saves, 'totalMs')),
  gauge('save.longest', 's', 'Duration of the slowest store write', ({ saves }) =>
    sampleOf(saves, 'longestMs'),
  ),
  counter('errors', '{error}', 'Error events, by code', ({ errors }) => byName('code', errors, ERROR_CODES), [
    'code',
  ]),
  gauge(
    'jobs',
    '{job}',
    'Registered whileLeader jobs, up to 100; not reported by a standby',
    unlessStandby(({ jobs = [] }) => [
      { labels: {}, value: jobs.filter(({ state }) => state !== 'failed').length },
    ]),
  ),
  gauge(
    'job_faults',
    '{fault}',
    'Jobs and schedules that are listed in health.jobFaults, by state',
    jobFaults,
    ['state'],
  ),
  gauge(
    'leased_runs',
    '{run}',
    'Scheduled runs with a run lease that are in progress in this process',
    ({ leasedRuns = 0 }) => [{ labels: {}, value: leasedRuns }],
  ),
  gauge(
    'schedule.last_success_timestamp',
    's',
    'Unix time of the last successful run of a schedule',
    ofSchedules('lastSuccessAtMs'),
    ['schedule'],
  ),
  gauge(
    'schedule.next_run_timestamp',
    's',
    'Unix time at which the next run of a schedule is due',
    unlessStandby(ofSchedules('nextRunAtMs')),
    ['schedule'],
  ),
  gauge(
    'schedule.oldest_due_timestamp',
    's',
    'Unix time at which a schedule is first due after its last success',
    unlessStandby(ofSchedules('oldestDueAtMs')),
    ['schedule'],
  ),
  gauge(
    'schedule.last_duration',
    's',
    'Duration of the last attempt of a schedule that was not interrupted',
    ofSchedules('lastDurationMs'),
    ['schedule'],
  ),
  counter(
    'schedule.attempts',
    '{attempt}',
    'Attempts of a schedule that ended in this process, by outcome',
    scheduleAttempts,
    ['schedule', 'outcome'],
  ),
  {
    ...gauge(
      'schedule.lost_run',
      '{schedule}',
      'Whether a registered schedule has given up on a run or skipped one (1) or not (0)',
      lostRun,
      ['schedule'],
    ),
    absentValue: -1,
  },
];

function instrument(kind: Instrument['kind']) {
  return (
    name: string,
    unit: string,
    help: string,
    read: Read,
    labels: readonly Label[] = [],
  ): Instrument => ({ name, kind, unit, help, labels, read });
}

/** The names of the scalar fields of `Metrics`. */
type ScalarField<Metrics> = {
  [Name in keyof Metrics]-?: Required<Metrics>[Name] extends number | boolean | null ? Name : never;
}[keyof Metrics] &
  string;

/**
 * Converts a field to a sample, or returns no samples if the field is absent. Booleans become 0 or 1, and
 * milliseconds become seconds.
 */
function sampleOf<Metrics>(
  metrics: Metrics,
  name: ScalarField<Metrics>,
  labels: Sample['labels'] = {},
): readonly Sample[] {
  const value = (metrics[name] ?? null) as number | boolean | null;
  return value === null ? [] : [{ labels, value: Number(value) / (name.endsWith('Ms') ? 1_000 : 1) }];
}

/** Returns a reader for one metrics field. Some fields exist only on nodes, and others only on hosts. */
function field(name: ScalarField<RaftMetrics> | ScalarField<HostMetrics>): Read {
  return (metrics) => sampleOf(metrics as RaftMetrics & HostMetrics, name);
}

/**
 * Returns a reader for a per-follower metric. Only the leader reports such a metric, because only the leader
 * contacts every peer.
 */
function ofFollowers(name: ScalarField<LinkMetrics>): Read {
  return (metrics) => {
    if (isNode(metrics) ? !metrics.isLeader : metrics.leads === 0) return [];
    return metrics.peers.flatMap((peer: LinkMetrics) => sampleOf(peer, name, { peer: peer.ip }));
  };
}

function jobFaults(metrics: RaftMetrics | HostMetrics): readonly Sample[] {
  const faults = metrics.health.jobFaults;
  return JOB_STATES.map((state) => ({
    labels: { state },
    value: faults.filter((fault) => fault.state === state).length,
  }));
}

function ofSchedules(name: 'lastSuccessAtMs' | 'nextRunAtMs' | 'oldestDueAtMs' | 'lastDurationMs'): Read {
  return ({ schedules = [] }) =>
    schedules.flatMap((status) => sampleOf(status, name, { schedule: status.name }));
}

/** The alerts take the maximum of all instances, and a standby's jobs and schedules may differ from the live ones. */
function unlessStandby(read: Read): Read {
  return (metrics) => (isStandby(metrics) ? [] : read(metrics));
}

function scheduleAttempts({ schedules = [] }: RaftMetrics | HostMetrics): readonly Sample[] {
  return schedules.flatMap(({ name, attemptCounts = {} }) =>
    Object.entries<number>(attemptCounts).map(([outcome, value]) => ({
      labels: { schedule: name, outcome },
      value,
    })),
  );
}

/** `lostRuns` lacks an unstored loss, the list of faults may be full, and a later success clears both. */
function lostRun(metrics: RaftMetrics | HostMetrics): readonly Sample[] {
  const faults = metrics.health.jobFaults;
  const failed = new Set(faults.filter(({ state }) => state === 'failed').map(({ schedule }) => schedule));
  const samples = (metrics.schedules ?? []).map(({ name, lostRuns, hasRecentLoss = false }) => ({
    labels: { schedule: name },
    value: Number(lostRuns !== undefined || failed.has(name) || hasRecentLoss),
  }));
  // A standby's 0 would silence the ScheduleMissing alert, and omitting its 1 would fire JobFailed.
  return isStandby(metrics) ? samples.filter(({ value }) => value === 1) : samples;
}

function behind(metrics: RaftMetrics | HostMetrics): readonly Sample[] {
  if (!isNode(metrics) || !metrics.isLeader) return [];
  const { last, peers } = metrics;
  return peers.flatMap(({ ip, matchSeq }) =>
    matchSeq === null ? [] : [{ labels: { peer: ip }, value: last.seq - matchSeq }],
  );
}

/** Counts registry calls by outcome. The listed `outcomes` are initialized to 0. */
function ofCalls(kind: 'writes' | 'reads', outcomes: readonly (RaftErrorCode | 'ok')[]): Read {
  return (metrics) => (isNode(metrics) ? byName('outcome', metrics[kind], outcomes) : []);
}

/**
 * Returns one labeled sample per name. The listed `names` are initialized to 0, because
 * Prometheus's `increase()` misses the first event of a series that starts at 1.
 */
function byName<Name extends string>(
  label: Label,
  tally: Tally<Name>,
  names: readonly Name[],
): readonly Sample[] {
  const all: Tally<string> = { ...Object.fromEntries(names.map((name) => [name, 0])), ...tally };
  return Object.entries(all).map(([name, value = 0]) => ({ labels: { [label]: name }, value }));
}

/**
 * Counts requests by type and outcome. The common request types are reported even before their first request,
 * with the zero counts in `none`.
 */
function ofRequests(kind: 'sent' | 'received', none: Readonly<Record<string, 0>>): Read {
  return (metrics) => {
    const usual = isNode(metrics) ? { beat: none, vote: none } : { beats: none, groups: none };
    return Object.entries({ ...usual, ...metrics[kind] }).flatMap(([type, outcomes]) =>
      Object.entries(outcomes).map(([outcome, value]) => ({
        labels: { type, outcome: snakeCase(outcome) },
        value,
      })),
    );
  };
}

function isNode(metrics: RaftMetrics | HostMetrics): metrics is RaftMetrics {
  return 'isLeader' in metrics;
}

function isStandby(metrics: RaftMetrics | HostMetrics): boolean {
  return 'standby' in metrics && metrics.standby === true;
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
