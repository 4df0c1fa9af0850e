import type { RaftErrorCode } from '../core/errors.js';
import type { HostMetrics, LinkMetrics, RaftMetrics, Tally } from '../wire/metrics-reply.js';

/** A `RaftNode` or a `RaftHost`. */
export interface Watched {
  metrics(): RaftMetrics | HostMetrics;
}

/** The labels that distinguish the numbers of one metric. The label `ip`, of the node itself, is added to them. */
type Label = 'peer' | 'type' | 'outcome' | 'code' | 'schedule';

interface Sample {
  readonly labels: Readonly<Partial<Record<Label, string>>>;
  readonly value: number;
}

type Read = (metrics: RaftMetrics | HostMetrics) => readonly Sample[];

export interface Instrument {
  /** Without the prefix `raftbeat`, and with a dot between a thing and its property. */
  readonly name: string;
  /** A counter never decreases while the process lives. */
  readonly kind: 'counter' | 'gauge';
  /** By UCUM: `s` means seconds, and names of counted things are in braces. */
  readonly unit: string;
  readonly help: string;
  readonly labels: readonly Label[];
  readonly read: Read;
  /** The value of a gauge that no longer applies, for exporters that cannot remove a series. @default 0 */
  readonly absentValue?: number;
}

const ERRORS: readonly RaftErrorCode[] = [
  'CONFLICTING_LEADER',
  'DUPLICATE_PEER',
  'INTERNAL',
  'JOB_FAILED',
  'LISTENER_FAILED',
  'STORE_FAILED',
  'UNREACHABLE',
];

const gauge = instrument('gauge');
const counter = instrument('counter');

export const INSTRUMENTS: readonly Instrument[] = [
  gauge('running', '{peer}', 'Whether this node or host runs: 1 or 0', field('isRunning')),
  gauge('leader', '{leader}', 'Whether this peer leads, by its lease: 1 or 0', field('isLeader')),
  gauge(
    'leader_known',
    '{leader}',
    'Whether a leader is known (on a host, in every group): 1 or 0',
    (metrics) => [
      { labels: {}, value: Number(isNode(metrics) ? metrics.leader !== null : metrics.leaderless === 0) },
    ],
  ),
  {
    ...gauge(
      'failures_tolerated',
      '{failure}',
      'Further voter failures that the cluster tolerates; followers do not know',
      ({ health }) => sampleOf(health, 'failuresTolerated'),
    ),
    absentValue: -1,
  },
  gauge('term', '{term}', 'The term of this peer', field('term')),
  gauge('lease.left', 's', 'Time left of the lease of this leader; 0 without a lease', field('leaseLeftMs')),
  gauge('rejoining', '{peer}', 'Whether this peer recovers from an empty store: 1 or 0', field('rejoining')),
  gauge('learning', '{peer}', 'Whether this peer lost its data, and has no vote: 1 or 0', field('learning')),
  gauge('groups', '{group}', 'Groups that this host takes part in', field('groups')),
  gauge('groups_led', '{group}', 'Groups that this host leads', field('leads')),
  counter('leader_changes', '{change}', 'Leaders that were announced', field('leaderChanges')),
  counter('elections.begun', '{election}', 'Elections that this peer began', field('electionsBegun')),
  counter('elections.won', '{election}', 'Elections that this peer won', field('electionsWon')),
  counter(
    'leaderships.lost',
    '{leadership}',
    'Leaderships of this peer that ended',
    field('leadershipsLost'),
  ),
  counter(
    'requests.sent',
    '{request}',
    'Requests to other peers, by outcome',
    ofRequests('sent', { answered: 0, refused: 0, timedOut: 0, failed: 0 }),
    ['type', 'outcome'],
  ),
  counter(
    'requests.received',
    '{request}',
    'Requests from other peers, by outcome',
    ofRequests('received', { answered: 0, refused: 0 }),
    ['type', 'outcome'],
  ),
  gauge(
    'round_trip',
    's',
    'Time from a beat of this leader to its answer, smoothed',
    ofFollowers('smoothedRoundTripMs'),
    ['peer'],
  ),
  gauge('peer.silence', 's', 'Time since a follower last answered this leader', ofFollowers('silentMs'), [
    'peer',
  ]),
  gauge('peer.behind', '{batch}', 'Batches of this leader that a follower lacks', behind, ['peer']),
  gauge('revision', '{batch}', 'The newest committed batch in the registry of this peer', (metrics) =>
    isNode(metrics) ? sampleOf(metrics.committed, 'seq') : [],
  ),
  gauge('datums', '{datum}', 'Keys in the registry of this peer', field('datums')),
  counter(
    'writes',
    '{write}',
    'Writes called on this peer, by outcome',
    ofCalls('writes', ['ok', 'BUSY', 'CONFLICT', 'NO_LEADER', 'OUTCOME_UNKNOWN', 'TOO_LARGE']),
    ['outcome'],
  ),
  counter(
    'reads',
    '{read}',
    'Linearizable reads called on this peer, by outcome',
    ofCalls('reads', ['ok', 'NO_LEADER', 'TIMEOUT', 'UNREACHABLE']),
    ['outcome'],
  ),
  gauge(
    'calls.waiting',
    '{call}',
    'Writes and reads on this leader that have no outcome yet',
    field('callsWaiting'),
  ),
  gauge(
    'queue.length',
    '{request}',
    'Requests and answers that wait for their turn, or for a save',
    field('queueLength'),
  ),
  counter('saves', '{save}', 'Saves of the store', ({ saves }) => sampleOf(saves, 'count')),
  counter('save.time', 's', 'Time that the saves of the store took', ({ saves }) =>
    sampleOf(saves, 'totalMs'),
  ),
  gauge('save.longest', 's', 'Time that the longest save took', ({ saves }) => sampleOf(saves, 'longestMs')),
  counter('errors', '{error}', 'Error events, by code', ({ errors }) => byName('code', errors, ERRORS), [
    'code',
  ]),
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
    ofSchedules('nextRunAtMs'),
    ['schedule'],
  ),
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

/** The fields of `Metrics` that are one number each. */
type Plain<Metrics> = {
  [Name in keyof Metrics]: Metrics[Name] extends number | boolean | null ? Name : never;
}[keyof Metrics] &
  string;

/** A field as one number, if there is one: true is 1, and ms become seconds, as exporters expect. */
function sampleOf<Metrics>(
  metrics: Metrics,
  name: Plain<Metrics>,
  labels: Sample['labels'] = {},
): readonly Sample[] {
  const value = (metrics[name] ?? null) as number | boolean | null;
  return value === null ? [] : [{ labels, value: Number(value) / (name.endsWith('Ms') ? 1_000 : 1) }];
}

/** Some fields are those of nodes alone, or of hosts. */
function field(name: Plain<RaftMetrics> | Plain<HostMetrics>): Read {
  return (metrics) => sampleOf(metrics as RaftMetrics & HostMetrics, name);
}

/** A metric of each follower. Only a leader has it, because others do not ask their peers. */
function ofFollowers(name: Plain<LinkMetrics>): Read {
  return (metrics) => {
    if (isNode(metrics) ? !metrics.isLeader : metrics.leads === 0) return [];
    return metrics.peers.flatMap((peer: LinkMetrics) => sampleOf(peer, name, { peer: peer.ip }));
  };
}

function ofSchedules(name: 'lastSuccessAtMs' | 'nextRunAtMs'): Read {
  return ({ schedules = [] }) =>
    schedules.flatMap((status) => sampleOf(status, name, { schedule: status.name }));
}

function behind(metrics: RaftMetrics | HostMetrics): readonly Sample[] {
  if (!isNode(metrics) || !metrics.isLeader) return [];
  const { last, peers } = metrics;
  return peers.flatMap(({ ip, matchSeq }) =>
    matchSeq === null ? [] : [{ labels: { peer: ip }, value: last.seq - matchSeq }],
  );
}

/** Counts the calls on a node by their outcome. The counters of `outcomes` exist from the start. */
function ofCalls(kind: 'writes' | 'reads', outcomes: readonly (RaftErrorCode | 'ok')[]): Read {
  return (metrics) => (isNode(metrics) ? byName('outcome', metrics[kind], outcomes) : []);
}

/**
 * Returns a counter for each name, which becomes its label. Those of `names` exist from the start, at 0, because Prometheus sees no increase
 * in a counter that begins at 1.
 */
function byName<Name extends string>(
  label: Label,
  tally: Tally<Name>,
  names: readonly Name[],
): readonly Sample[] {
  const all: Tally<string> = { ...Object.fromEntries(names.map((name) => [name, 0])), ...tally };
  return Object.entries(all).map(([name, value = 0]) => ({ labels: { [label]: name }, value }));
}

/** Counts requests by their type and outcome; `none` are the counts of a type that had no request yet. */
function ofRequests(kind: 'sent' | 'received', none: Readonly<Record<string, 0>>): Read {
  return (metrics) => {
    const usual = isNode(metrics) ? { beat: none, vote: none } : { beats: none, groups: none };
    return Object.entries({ ...usual, ...metrics[kind] }).flatMap(([type, outcomes]) =>
      Object.entries(outcomes).map(([outcome, value]) => ({
        labels: { type, outcome: wordsOf(outcome) },
        value,
      })),
    );
  };
}

function isNode(metrics: RaftMetrics | HostMetrics): metrics is RaftMetrics {
  return 'isLeader' in metrics;
}

/** `timed_out` for `timedOut`. */
function wordsOf(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
