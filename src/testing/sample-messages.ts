// One request and reply of every kind, with every field set to a value that no schema takes for a default. The
// types make this file fail to compile when a message gains a field or a request type is added.
import type { ErrorReply } from '../core/errors.ts';
import type { BeatReply, PeerReply, RaftRequest, VoteReply } from '../core/messages.ts';
import type { NacosDatumsReply, NacosDoneReply } from '../core/nacos/messages.ts';
import type { PeerSnapshot } from '../core/peer.ts';
import type {
  DatumsReply,
  KeysReply,
  ReadReply,
  WriteReply,
  WritesReply,
} from '../core/registry/messages.ts';
import type { Health, HostMetrics, RaftMetrics } from '../wire/metrics-reply.ts';
import type {
  BeatsReply,
  GroupReplies,
  HoldReply,
  HostStateReply,
  LeaderReply,
  MembersReply,
  RaftReply,
  ResignReply,
  StateReply,
} from '../wire/replies.ts';

/** Makes every field required, at any depth. Counters by request type or by error code stay partial. */
type Complete<T> = T extends readonly (infer Item)[]
  ? readonly Complete<Item>[]
  : T extends object
    ? Extract<keyof T, 'beat' | 'TIMEOUT'> extends never
      ? { readonly [Name in keyof T]-?: Complete<Exclude<T[Name], undefined>> }
      : T
    : T;

/** The types of the successful replies to each request. */
interface Replies extends Record<RaftRequest['type'], readonly RaftReply[]> {
  vote: [VoteReply];
  beat: [BeatReply];
  transfer: [PeerSnapshot];
  peer: [PeerReply];
  writes: [WritesReply];
  read: [ReadReply];
  member: [WriteReply];
  hold: [HoldReply];
  beats: [BeatsReply];
  groups: [GroupReplies];
  keys: [KeysReply];
  datums: [DatumsReply];
  leader: [LeaderReply];
  state: [StateReply, HostStateReply];
  resign: [ResignReply];
  members: [MembersReply];
  metrics: [RaftMetrics, HostMetrics];
  nacosGet: [NacosDatumsReply];
  nacosCommit: [NacosDoneReply];
  nacosDelete: [NacosDoneReply];
  nacosPublish: [NacosDoneReply];
  nacosRemove: [NacosDoneReply];
}

type EachComplete<List> = { readonly [At in keyof List]: Complete<List[At]> };

type Samples = {
  readonly [Type in RaftRequest['type']]: readonly [
    request: Omit<Complete<Extract<RaftRequest, { readonly type: Type }>>, 'type'>,
    ...replies: EachComplete<Replies[Type]>,
  ];
};

const [ip, key, group, term] = ['a:1', 'key', 'eu', 7];
/** As large as the random ids and the times in real messages, which do not fit in 32 bits. */
const [id, ms] = [2 ** 48 - 1, 2 ** 41 + 0.125];
const peer = { ip, state: 'LEADER', term, voteFor: ip, leaderDueMs: 500, heartbeatDueMs: 100 } as const;
const revision = { term, seq: 9 };
const founder = { ip, id };
const identity = { learner: id, store: id };
const op = { key, value: '"value"', timestamp: 3 };
const datum = { ...op, revision };
const nacosDatum = { key, value: { name: 'billing' }, timestamp: 3 };
const written = { timestamp: 3, revision };
const refusal: Complete<ErrorReply> = { code: 'OUT_OF_DATE', message: 'the term is old', term };
const members = [{ ip, priority: 2, observer: true }];
const done = { done: true } as const;

const vote = {
  peer,
  preVote: true,
  round: id,
  transfer: true,
  interim: true,
  revision,
  membersRevision: revision,
};
const voteReply = { ...peer, ...identity, granted: true, round: id, promiseMs: 500 };
const query = { id, sender: ip };
const peerReply: Complete<PeerReply> = {
  ...peer,
  ...identity,
  ...{ id, empty: true, rejoinId: id, founder: true, blank: true, senderRole: 'voter', promisedMs: 500 },
};

const health: Complete<Health> = {
  ...{ ok: true, text: 'a:1 is the leader', failuresTolerated: 1, missing: [ip], nonVoting: [ip] },
  eventLoopDelay: { delayMs: 400, suggestedTimeoutMs: 2_000 },
  jobFaults: [{ state: 'failed', message: 'it threw', group, job: 'poll', schedule: 'report' }],
};
const link = {
  ...{ ip, roundTripMs: 1.5, smoothedRoundTripMs: 1.25, silentMs: 50 },
  problem: { code: 'TIMEOUT', message: 'no response', sinceMs: 50 },
} as const;
const metrics = {
  ...{ ip, isRunning: true, leaderTimeoutMs: 500, leaseLeftMs: 400, health },
  ...{ leaderChanges: 1, electionsBegun: 1, electionsWon: 1, leadershipsLost: 1 },
  sent: { beat: { answered: 1, refused: 1, timedOut: 1, failed: 1 } },
  received: { vote: { answered: 1, refused: 1 } },
  saves: { count: 1, totalMs: 2, longestMs: 2 },
  errors: { TIMEOUT: 1 },
  leasedRuns: 1,
  jobs: [{ name: 'poll', group, state: 'running' }],
  schedules: [
    {
      ...{ name: 'report', cron: '0 3 * * *', timeZone: 'UTC', hasRecentLoss: true, lastDurationMs: 50 },
      ...{ lastSuccessAtMs: ms, nextRunAtMs: ms, pausedAtMs: ms, requestedRunAtMs: ms },
      lastRun: {
        ...{ scheduledAtMs: ms, startedAtMs: ms, finishedAtMs: ms, retryAtMs: ms },
        attempt: 1,
        result: 'failed',
        isManual: true,
      },
      oldestDueAtMs: ms,
      recentlyLostRuns: { firstMs: ms, lastMs: ms, ranges: [{ firstMs: ms, lastMs: ms }] },
      lostRuns: { firstMs: ms, lastMs: ms, ranges: [{ firstMs: ms, lastMs: ms }] },
      attemptCounts: { succeeded: 1, failed: 1, interrupted: 1 },
    },
  ],
} as const;

const SAMPLES: Samples = {
  vote: [vote, voteReply],
  beat: [
    {
      ...{ peer, datums: [{ key, timestamp: 3 }], leaderTimeoutMs: 500, sentAt: ms, founder, interim: true },
      data: {
        ...{ prev: revision, committed: revision, membersRevision: revision, catchUp: revision },
        batches: [{ revision, ops: [op] }],
      },
    },
    {
      ...{ ...peer, ...identity, requestTerm: term, sentAt: ms, jobFailed: true, jobFault: true },
      hasJobs: false,
      data: { ok: true, match: revision, base: revision, last: revision },
    },
  ],
  transfer: [{ peer }, peer],
  peer: [query, peerReply],
  writes: [
    { founder, process: id, term, writes: [{ number: 1, key, value: op.value, ifTimestamp: 3 }] },
    { outcomes: [written, refusal] },
  ],
  read: [{ key, founder }, { datum }],
  member: [
    { founder, process: id, term, number: 1, change: { action: 'add', ip, priority: 2, learner: id } },
    written,
  ],
  hold: [{ ip, wait: true }, { held: true }],
  beats: [
    {
      ip,
      process: id,
      leaderTimeoutMs: 500,
      sentAt: ms,
      since: 1,
      version: 2,
      led: [{ group, term }],
      unled: [group],
    },
    {
      ...{ ip, process: id, sentAt: ms, version: 2, faulty: [group], failed: [group] },
      refused: [{ group, code: 'OUT_OF_DATE', term }],
    },
  ],
  groups: [
    {
      requests: [
        { group, request: { type: 'vote', ...vote } },
        { group, request: { type: 'transfer', peer } },
        { group, request: { type: 'peer', ...query } },
        { group, request: { type: 'peer', ...query } },
      ],
    },
    { replies: [voteReply, peer, peerReply, refusal] },
  ],
  keys: [
    { at: revision, from: 1 },
    { at: revision, stampFloor: 1, keys: [{ key, revision }], total: 2 },
  ],
  datums: [
    { at: revision, keys: [{ key, revision }] },
    { at: revision, datums: [datum] },
  ],
  leader: [{}, { leader: peer }],
  state: [
    {},
    {
      ...{ ip, term, leader: ip, isLeader: true, leaseMs: 400, revision, peers: [peer], members, health },
      ...{ state: 'LEADER', rejoining: true, votes: true, isLearner: true, startupWaitMs: 50 },
    },
    {
      ...{ ip, groups: 2, leads: 1, leaderless: 1, rejoining: true, startupWaitMs: 50, members, health },
      groupReport: {
        ...{ uptimeMs: 50, leaderTimeoutMs: 500, isBehind: true },
        leaderless: [{ name: group, isNew: true }],
        unopened: [{ ip, names: [group] }],
      },
    },
  ],
  resign: [{ to: ip }, { successor: ip }],
  members: [
    { action: 'addPeer', ip, priority: 2 },
    { changed: true, priority: 2 },
  ],
  metrics: [
    {},
    {
      ...metrics,
      ...{
        isLeader: true,
        state: 'LEADER',
        term,
        leader: ip,
        leaderSinceMs: ms,
        rejoining: true,
        learning: true,
      },
      ...{ queueLength: 1, callsWaiting: 1, last: revision, committed: revision, datums: 1 },
      writes: { ok: 1 },
      reads: { ok: 1 },
      peers: [{ ...link, state: 'FOLLOWER', term, isVoter: true, matchSeq: 9, isLearner: true }],
      changes: [{ atMs: ms, leader: ip, term }],
    },
    { ...metrics, groups: 2, leads: 1, leaderless: 1, peers: [link] },
  ],
  nacosGet: [{ keys: [key], leader: { term } }, { datums: [nacosDatum] }],
  nacosCommit: [{ datum: nacosDatum, source: peer }, done],
  nacosDelete: [{ key, source: peer }, done],
  nacosPublish: [{ key, value: nacosDatum.value, forwarded: true }, done],
  nacosRemove: [{ key, forwarded: true }, done],
};

/** Stands for the fields that later versions will add. */
const FUTURE = { fieldOfLaterVersion: true };

/** A request, and a reply to it. */
export interface Exchange {
  readonly request: RaftRequest;
  readonly reply: RaftReply;
}

/** Every kind of exchange. A request also has the fields that `RpcClient` adds. */
export const EXCHANGES: readonly Exchange[] = Object.entries(SAMPLES).flatMap(
  ([type, [request, ...replies]]) =>
    [...replies, refusal].map((reply) => ({
      request: { type, ...request, v: 1, members: [ip], ...FUTURE } as unknown as RaftRequest,
      reply: { ...reply, ...FUTURE },
    })),
);
