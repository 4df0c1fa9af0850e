import type { Health, JobFault } from '../../wire/metrics-reply.ts';
import type { Yielding } from '../../wire/voting-status.ts';
import { countVotes, describeHungStore, type HealthInput } from './cluster-view.ts';
import { diagnose } from './diagnosis.ts';
import {
  cannotVote,
  describeMissing,
  describeNoVote,
  idsOf,
  isUnreachable,
  type MemberStatus,
} from './member-status.ts';
import { unlistedLeaderText } from './unknown-peer.ts';
import { staleObserverText } from './warnings.ts';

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

/**
 * Removes job error messages from a reply, because they may contain credentials. Clients can read state and
 * metrics replies over the network without the secret.
 */
export function redactJobErrors<Reply extends { readonly health: Health }>(reply: Reply): Reply {
  return { ...reply, health: { ...reply.health, jobFaults: reply.health.jobFaults.map(redactFault) } };
}

export function redactFault(fault: JobFault): JobFault {
  // Every node lists the faults of a schedule, wherever it ran, except for a hung job.
  const isLocal = fault.schedule === undefined || fault.state === 'hung';
  return { ...fault, message: isLocal ? "see this node's log" : "see every node's log" };
}

/**
 * Builds the health report. It counts the available voters, and explains why the other voters are
 * unavailable.
 */
export function healthOf(input: HealthInput): Health & Yielding {
  const { role, headline, self, peers, jobFaults } = input;
  const assess = { leader: assessAsLeader, follower: assessAsFollower, leaderless: assessWithoutLeader }[
    role
  ];
  const { failuresTolerated, missing, nonVoting, sentences } = assess(input);
  const leaderProblems = describeLeaderProblems(input);
  // Without a leader, the diagnosis names the store.
  const hungStore = role === 'leaderless' ? null : describeHungStore(input);
  return {
    ok:
      role !== 'leaderless' && missing.length === 0 && nonVoting.length === 0 && leaderProblems.length === 0,
    text: [
      headline,
      ...describeDelay([self, ...peers]),
      ...(hungStore === null ? [] : [hungStore]),
      ...describeLink(input),
      ...sentences,
      ...leaderProblems,
      ...describeJobFaults(jobFaults),
    ].join('. '),
    failuresTolerated,
    missing: idsOf(missing),
    nonVoting: idsOf(nonVoting),
    ...(self.unlistedLeader !== undefined && { unlistedLeader: self.unlistedLeader }),
    eventLoopDelay: self.eventLoopDelay ?? null,
    jobFaults,
  };
}

/** A mere suspicion matters only without a leader. */
function describeLink({ role, linkDoubt }: HealthInput): readonly string[] {
  return linkDoubt !== undefined && (linkDoubt.isCutOff || role === 'leaderless') ? linkDoubt.sentences : [];
}

/** Describes the cases in which this node knows a leader, but the cluster is not working normally. */
function describeLeaderProblems({
  self,
  role,
  followsWithoutData,
  departingLeader,
}: HealthInput): readonly string[] {
  if (followsWithoutData !== undefined) return [staleObserverText(self.ip, followsWithoutData)];
  if (role !== 'follower' || departingLeader === undefined) return [];
  return [
    `${departingLeader} is being removed, so no job runs`,
    `If this persists, see the health of ${departingLeader}`,
  ];
}

function assessAsLeader(input: HealthInput): Assessment {
  const { peers, leadingMs } = input;
  const missing = peers.filter((peer) => isMissingForLeader(peer, input));
  const { voters, available, nonVoting, quorum } = countVotes(input, missing);
  // To tolerate a failure, a remaining quorum is not enough. One of the surviving voters must also have a
  // priority above 0.
  const candidates = available.filter(({ priority }) => priority > 0);
  const failuresTolerated = Math.max(0, Math.min(available.length - quorum, candidates.length - 1));
  const failures = failuresTolerated === 1 ? '1 more failure' : `${failuresTolerated || 'no'} more failures`;
  const sentences = [
    ...missing.map((peer) => describeMissing({ ...peer, silentMs: peer.silentMs ?? leadingMs }, input)),
    ...describeNonVoting(nonVoting),
    ...adviseReadmission(nonVoting),
    voters.length === 1
      ? 'It is the only voter'
      : `${available.length} of ${voters.length} voters can vote, so the cluster tolerates ${failures}`,
  ];
  return { failuresTolerated, missing, nonVoting, sentences };
}

/**
 * Whether the leader should report a peer as missing. A single failed heartbeat is enough only if the peer
 * has never replied to this leader.
 */
function isMissingForLeader(peer: MemberStatus, { leaderTimeoutMs, leadingMs }: HealthInput): boolean {
  const { silentMs, problem } = peer;
  if (isUnreachable(peer) && (silentMs === null || silentMs > leadingMs)) return true;
  return Math.max(silentMs ?? leadingMs, problem?.sinceMs ?? 0) > leaderTimeoutMs;
}

/** Followers do not talk to each other, so a follower can report only on its own health. */
function assessAsFollower({ self, departingLeader }: HealthInput): Assessment {
  const nonVoting = !self.observer && cannotVote(self) ? [self] : [];
  // No other membership change is possible while the leader's removal is pending.
  const advice = departingLeader === undefined ? adviseReadmission(nonVoting) : [];
  const sentences = [...describeNonVoting(nonVoting), ...advice];
  return { failuresTolerated: null, missing: [], nonVoting, sentences };
}

function assessWithoutLeader(input: HealthInput): Assessment {
  const missing = input.peers.filter(
    ({ observer, problem }) => !observer && problem !== null && problem.code !== 'REJOINING',
  );
  const votes = countVotes(input, missing);
  const { nonVoting } = votes;
  const details = [...missing.map((peer) => describeMissing(peer, input)), ...describeNonVoting(nonVoting)];
  const { cause, advice } = diagnose(input, votes);
  return { failuresTolerated: 0, missing, nonVoting, sentences: [cause, ...details, ...advice] };
}

function adviseReadmission(nonVoting: readonly MemberStatus[]): readonly string[] {
  const learners = nonVoting.filter(({ noVote }) => noVote === 'lostData');
  if (learners.length === 0) return [];
  const add = learners.every(({ priority }) => priority === 1) ? '--add' : '--add with its --priority';
  return [
    `If readmission does not happen automatically, slow down heavy writes, or run \`raftbeat members\` with --remove, then ${add}, then --promote`,
  ];
}

function describeNonVoting(members: readonly MemberStatus[]): readonly string[] {
  return members.flatMap(({ ip, noVote, unlistedLeader }) => [
    ...(noVote === null ? [] : [describeNoVote(ip, noVote)]),
    ...(unlistedLeader === undefined ? [] : [unlistedLeaderText(ip, unlistedLeader)]),
  ]);
}

/**
 * Summarizes the problems of jobs and schedules. The problems' messages are left out, because they quote the
 * application's errors.
 */
export function describeJobFaults(faults: readonly JobFault[]): readonly string[] {
  if (faults.length === 0) return [];
  const states = [...new Set(faults.map(({ state }) => state))].join(', ');
  // Every node reports the faults of a schedule, wherever it ran.
  const where = faults.every(({ schedule }) => schedule === undefined) ? ' on this node' : '';
  return [`${faults.length === 1 ? 'A job is' : 'Jobs are'} not running normally${where} (${states})`];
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
