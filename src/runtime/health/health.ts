import { compareRevisions } from '../../core/revision.js';
import type { Health, JobFault } from '../../wire/metrics-reply.js';
import { describeMissing, describeNoVote, isUnreachable, type MemberStatus } from './member-status.js';

/** The cluster as one node or host sees it. */
export interface ClusterView {
  /** A host is `leaderless` if any of its groups is, and otherwise a `leader` if it leads any. */
  readonly role: 'leader' | 'follower' | 'leaderless';
  /** The first sentence of the health text, which says who the leader is. */
  readonly headline: string;
  readonly isHost: boolean;
  readonly self: MemberStatus;
  readonly peers: readonly MemberStatus[];
  /** How long this process has been sending heartbeats, as a leader. */
  readonly leadingMs: number;
  readonly jobFaults: readonly JobFault[];
}

export interface HealthInput extends ClusterView {
  readonly leaderTimeoutMs: number;
  readonly startupWaitMs: number;
  /** The wall clock time. */
  readonly now: number;
}

interface Assessment {
  readonly failuresTolerated: number | null;
  readonly missing: readonly MemberStatus[];
  readonly nonVoting: readonly MemberStatus[];
  readonly sentences: readonly string[];
}

export function stoppedHealth(ip: string): Health {
  return {
    ok: false,
    text: `${ip} is stopped`,
    failuresTolerated: null,
    missing: [],
    nonVoting: [],
    eventLoopDelay: null,
    jobFaults: [],
  };
}

/** State and metrics can be read over the network without the secret, and an application's errors may contain credentials. */
export function redactJobErrors<Reply extends { readonly health: Health }>(reply: Reply): Reply {
  const jobFaults = reply.health.jobFaults.map((fault) => ({
    ...fault,
    message: "see this node's log",
  }));
  return { ...reply, health: { ...reply.health, jobFaults } };
}

/** Counts the votes that are available, and explains the ones that are not. */
export function healthOf(input: HealthInput): Health {
  const { role, headline, self, peers, jobFaults } = input;
  const assess = { leader: assessAsLeader, follower: assessAsFollower, leaderless: assessWithoutLeader }[
    role
  ];
  const { failuresTolerated, missing, nonVoting, sentences } = assess(input);
  return {
    ok: role !== 'leaderless' && missing.length === 0 && nonVoting.length === 0,
    text: [headline, ...describeDelay([self, ...peers]), ...sentences, ...describeJobFaults(jobFaults)].join(
      '. ',
    ),
    failuresTolerated,
    missing: idsOf(missing),
    nonVoting: idsOf(nonVoting),
    eventLoopDelay: self.eventLoopDelay ?? null,
    jobFaults,
  };
}

function assessAsLeader(input: HealthInput): Assessment {
  const { peers, leaderTimeoutMs, leadingMs, now } = input;
  // One lost heartbeat does not make a peer missing.
  const missing = peers.filter(
    ({ silentMs, problem }) => Math.max(silentMs ?? leadingMs, problem?.sinceMs ?? 0) > leaderTimeoutMs,
  );
  const { voters, available, nonVoting, quorum } = countVotes(input, missing);
  // A quorum is not enough: one of the survivors must also be allowed to lead.
  const candidates = available.filter(({ priority }) => priority > 0);
  const failuresTolerated = Math.max(0, Math.min(available.length - quorum, candidates.length - 1));
  const failures = failuresTolerated === 1 ? '1 more failure' : `${failuresTolerated || 'no'} more failures`;
  const sentences = [
    ...missing.map((peer) => describeMissing({ ...peer, silentMs: peer.silentMs ?? leadingMs }, now)),
    ...describeNonVoting(nonVoting),
    ...adviseReadmission(nonVoting),
    voters.length === 1
      ? 'It is the only voter'
      : `${available.length} of ${voters.length} voters can vote, so the cluster tolerates ${failures}`,
  ];
  return { failuresTolerated, missing, nonVoting, sentences };
}

/** Followers do not talk to each other, so a follower can judge only itself. */
function assessAsFollower({ self }: HealthInput): Assessment {
  const nonVoting = !self.observer && self.noVote !== null ? [self] : [];
  const sentences = [...describeNonVoting(nonVoting), ...adviseReadmission(nonVoting)];
  return { failuresTolerated: null, missing: [], nonVoting, sentences };
}

function assessWithoutLeader(input: HealthInput): Assessment {
  const missing = input.peers.filter(
    ({ observer, problem }) => !observer && problem !== null && problem.code !== 'REJOINING',
  );
  const votes = countVotes(input, missing);
  const { nonVoting } = votes;
  const details = [
    ...missing.map((peer) => describeMissing(peer, input.now)),
    ...describeNonVoting(nonVoting),
  ];
  const { cause, advice } = diagnose(input, votes);
  return { failuresTolerated: 0, missing, nonVoting, sentences: [cause, ...details, ...advice] };
}

interface Votes {
  readonly voters: readonly MemberStatus[];
  readonly available: readonly MemberStatus[];
  readonly nonVoting: readonly MemberStatus[];
  readonly quorum: number;
}

function countVotes({ self, peers }: ClusterView, missing: readonly MemberStatus[]): Votes {
  const voters = [self, ...peers].filter(({ observer }) => !observer);
  const responsive = voters.filter((voter) => !missing.includes(voter));
  return {
    voters,
    available: responsive.filter(({ noVote }) => noVote === null),
    nonVoting: responsive.filter(({ noVote }) => noVote !== null),
    quorum: Math.floor(voters.length / 2) + 1,
  };
}

const RECOVER = 'stop every node, then run `raftbeat recover IP PATH` on the one with the newest data';

/** Finds the reason why there is no leader. Recovery can lose writes, so it is never suggested while a peer has a leader. */
function diagnose(
  view: HealthInput,
  votes: Votes,
): { readonly cause: string; readonly advice: readonly string[] } {
  const { self, peers, isHost } = view;
  const { voters, available, nonVoting, quorum } = votes;
  if (voters.length === 0)
    return {
      cause: `${self.ip} has not joined a cluster yet`,
      advice: [`Call addPeer('${self.ip}') on a member`],
    };
  if (view.startupWaitMs > 0)
    return { cause: `${self.ip} is in its startup wait for another ${view.startupWaitMs} ms`, advice: [] };
  const follower = peers.find(({ leader }) => typeof leader === 'string');
  if (follower !== undefined)
    return {
      cause: `${follower.ip} reports ${follower.leader} as the leader, but this node is not following it`,
      advice: [],
    };
  const noQuorum = `No quorum: ${available.length} of ${voters.length} voters can vote, and an election needs ${quorum}`;
  if (voters.length - nonVoting.filter(({ noVote }) => noVote === 'lostData').length < quorum)
    return { cause: noQuorum, advice: [`No election can succeed: ${RECOVER}`] };
  if (available.length < quorum) return { cause: noQuorum, advice: adviseRestart(view, votes) };
  if (!available.some((voter) => canWin(voter, votes)))
    return {
      cause: 'No election can succeed: every available voter has priority 0 or lacks the newest data',
      advice: ['Start an up-to-date voter with a priority above 0, or raise the priority of one'],
    };
  return {
    cause: 'An election is pending',
    advice: isHost ? ['If this persists, check that every host has opened the same groups'] : [],
  };
}

/** A voter denies its vote to a candidate with older data. */
function canWin({ priority, revision }: MemberStatus, { available, quorum }: Votes): boolean {
  const supporters = available.filter(
    (voter) => !revision || !voter.revision || compareRevisions(revision, voter.revision) >= 0,
  );
  return priority > 0 && supporters.length >= quorum;
}

function adviseRestart({ self, isHost }: ClusterView, { voters }: Votes): readonly string[] {
  // Requests time out on a slow event loop even though every peer is running.
  if (self.eventLoopDelay && voters.some(({ problem }) => problem?.code === 'TIMEOUT')) return [];
  const down = idsOf(voters.filter(isUnreachable));
  const start = down.length === 0 ? [] : [`Start or reconnect ${down.join(', ')}`];
  const recover = down.length === 0 ? [] : [`If a quorum is permanently lost, ${RECOVER}`];
  // Suggesting bootstrap beside a cluster that already exists would invite a second one.
  const mayBeNew = voters.every((voter) => voter.noVote === 'emptyStore' || isUnreachable(voter));
  if (!mayBeNew) return [...start, ...recover];
  const firstStart = isHost
    ? 'A new group must be opened on every host'
    : 'A new cluster needs every member running';
  return [...start, `${firstStart}, unless you set bootstrap: true`, ...recover];
}

function adviseReadmission(nonVoting: readonly MemberStatus[]): readonly string[] {
  if (!nonVoting.some(({ noVote }) => noVote === 'lostData')) return [];
  return [
    'If readmission does not happen automatically, run `raftbeat members` with --remove, then --add, then --promote',
  ];
}

function describeNonVoting(members: readonly MemberStatus[]): readonly string[] {
  return members.flatMap(({ ip, noVote }) => (noVote === null ? [] : describeNoVote(ip, noVote)));
}

/** The messages stay out of the text, because they quote the application's errors. */
export function describeJobFaults(faults: readonly JobFault[]): readonly string[] {
  if (faults.length === 0) return [];
  const states = [...new Set(faults.map(({ state }) => state))].join(', ');
  return [`${faults.length === 1 ? 'A job is' : 'Jobs are'} not running normally on this node (${states})`];
}

export function describeDelay(
  members: readonly Pick<MemberStatus, 'ip' | 'eventLoopDelay'>[],
): readonly string[] {
  const delays = members.flatMap(({ ip, eventLoopDelay }) =>
    eventLoopDelay ? { ip, ...eventLoopDelay } : [],
  );
  const [worst] = delays.sort((a, b) => b.suggestedTimeoutMs - a.suggestedTimeoutMs);
  if (worst === undefined) return [];
  const { ip, delayMs, suggestedTimeoutMs } = worst;
  return [
    `An event loop delay of ${delayMs} ms on ${ip} makes leadership unstable: set leaderTimeoutMs to at least ${suggestedTimeoutMs}`,
  ];
}

function idsOf(members: readonly MemberStatus[]): readonly string[] {
  return members.map(({ ip }) => ip);
}
