import type { Health, PeerMetrics, RaftMetrics } from '../../wire/metrics-reply.js';

type Shown = 'ip' | 'isRunning' | 'isLeader' | 'leader' | 'leaderTimeoutMs' | 'rejoining' | 'peers';

export interface Seen extends Pick<RaftMetrics, Shown> {
  /** Whether this peer has a vote and takes part. */
  readonly votes: boolean;
  /** For how many ms this peer has led, if it leads. */
  readonly sinceMs: number;
  readonly now: number;
}

/** Describes in one sentence the state of the cluster as this peer sees it: who leads, who is missing and why, and what to do. */
export function healthOf(seen: Seen): Health {
  const { ip, isRunning, isLeader, leader } = seen;
  if (!isRunning) return { ok: false, text: `${ip} is stopped` };
  if (isLeader) return leads(seen);
  // Only a leader asks all others, so a follower does not know how they are.
  return leader === null ? { ok: false, text: whyNobodyLeads(seen) } : { ok: true, text: `${leader} leads` };
}

function leads(seen: Seen): Health {
  const { ip, peers, leaderTimeoutMs, sinceMs } = seen;
  if (peers.length === 0) return { ok: true, text: `${ip} leads alone` };
  // More than one beat is missing, because one may be lost.
  const missing = peers.filter(
    ({ silentMs, problem }) => Math.max(silentMs ?? sinceMs, problem?.sinceMs ?? 0) > leaderTimeoutMs,
  );
  if (missing.length === 0) return { ok: true, text: `${ip} leads; all ${peers.length + 1} answer` };
  const voters = peers.filter(({ isVoter }) => isVoter);
  const answering = voters.filter((peer) => !missing.includes(peer));
  const losses = answering.length - Math.floor((voters.length + 1) / 2);
  const margin = losses > 0 ? `${losses} more may fail` : 'one more loss stops the cluster';
  return {
    ok: false,
    text: `${ip} leads; ${missing.map((peer) => complaint(peer, seen)).join('; ')}: ${margin}`,
  };
}

function whyNobodyLeads(seen: Seen): string {
  const { ip, peers, votes, rejoining } = seen;
  const voters = peers.filter(({ isVoter }) => isVoter);
  const missing = voters.filter(({ problem }) => problem !== null);
  const steps = nextSteps(missing, seen);
  if (rejoining) {
    const other = ' In a new cluster start all of them, or give them bootstrap: true';
    return `The store of ${ip} is empty, and it waits for the other members.${steps || other}`;
  }
  const all = voters.length + (votes ? 1 : 0);
  if (all === 0) return `${ip} knows no members yet: call addPeer('${ip}') on one of them`;
  const there = all - missing.length;
  if (there > all / 2) return `No leader yet: an election is due.${steps}`;
  return `No majority: ${there} of ${all} ${there === 1 ? 'answers' : 'answer'}.${steps}`;
}

/** Names all unreachable peers in one sentence. If the store of this peer is empty, it takes all of them to go on, not just one. */
function nextSteps(missing: readonly PeerMetrics[], seen: Seen): string {
  const steps = missing.filter((peer) => !isUnreachable(peer)).map((peer) => complaint(peer, seen));
  const down = missing.filter(isUnreachable);
  const list = new Intl.ListFormat('en-GB', { type: seen.rejoining ? 'conjunction' : 'disjunction' });
  if (down.length > 0)
    steps.push(`Start ${list.format(down.map(({ ip }) => ip))} (${down[0]?.problem?.message})`);
  return steps.map((step) => ` ${step}`).join(';');
}

function isUnreachable({ problem }: PeerMetrics): boolean {
  return problem?.code === 'UNREACHABLE' || problem?.code === 'TIMEOUT';
}

/** Says why a member takes no part, and what to do about it. */
function complaint({ ip, problem, silentMs }: PeerMetrics, { now, sinceMs }: Seen): string {
  const since = clockTime(now - (problem?.sinceMs ?? silentMs ?? sinceMs), now);
  if (problem === null) return `${ip} has not answered since ${since}`;
  switch (problem.code) {
    case 'UNREACHABLE':
    case 'TIMEOUT':
      return `${ip} has not answered since ${since} (${problem.message})`;
    case 'UNAUTHORIZED':
      return `${ip} and this peer refuse each other: give all members the same secret, and correct their clocks (${problem.message})`;
    case 'UNKNOWN_PEER':
      return `${ip} does not know this peer: give all members the same list (${problem.message})`;
    case 'REJOINING':
      return `${ip} waits with an empty store until enough other members answer it`;
    default:
      return `${ip} refuses this peer: ${problem.message}`;
  }
}

/** The time of day, with the date if that was more than half a day ago. */
function clockTime(ms: number, now: number): string {
  const two = (value: number): string => String(value).padStart(2, '0');
  const at = new Date(ms);
  const time = `${two(at.getHours())}:${two(at.getMinutes())}`;
  if (now - ms < 12 * 3_600_000) return time;
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${time}`;
}
