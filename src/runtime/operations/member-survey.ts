import { isSameNodeId } from '../../core/node-id.ts';
import type { HostMetrics, RaftMetrics } from '../../wire/metrics-reply.ts';
import type { MembersReport } from '../../wire/schedules.ts';
import { decodeVotingStatus, type ReportedHealth, type VotingStatus } from '../../wire/voting-status.ts';
import type { Clock } from '../clock.ts';
import { RpcClient } from '../driving/rpc-client.ts';
import { isSilence } from '../health/member-status.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';
import { shortError } from '../short-error.ts';

/** The page waits for these requests, and calls itself stale after three seconds. */
const MAX_WAIT_MS = 2_000;
/** The page polls once a second, so further viewers add no requests. */
const SHARED_MS = 1_000;

type Metrics = RaftMetrics | HostMetrics;

/** A member's state, or why it is unknown. */
type Answer = VotingStatus | string;

/**
 * Finds out for the dashboard which members are available. It sends `state` requests only when it is asked, and they
 * bypass the link statistics, so they change neither the metrics nor the health.
 */
export class MemberSurvey {
  readonly #clock: Clock;
  readonly #rpc: RpcClient;
  readonly #metrics: () => Metrics;
  readonly #requests = new Map<string, { readonly answer: Promise<Answer>; expiresAt: number }>();

  constructor(
    { transport, clock, timing }: Pick<ResolvedRuntimeOptions, 'transport' | 'clock' | 'timing'>,
    metrics: () => Metrics,
  ) {
    this.#clock = clock;
    this.#rpc = new RpcClient(transport, clock, Math.min(timing.leaderTimeoutMs, MAX_WAIT_MS));
    this.#metrics = metrics;
  }

  /**
   * Never rejects.
   * @param leaders the leader of each election that the report is about
   */
  async report(leaders: readonly ({ readonly ip: string } | null)[]): Promise<MembersReport> {
    const metrics = this.#metrics();
    const ids = leaders.flatMap((leader) => leader?.ip ?? []);
    const [first] = ids;
    if (first === undefined || ids.length < leaders.length) return this.#recheck(metrics);
    if (ids.includes(metrics.ip))
      return fromLeader(metrics.ip, metrics.health, 'leaderless' in metrics ? metrics.leaderless : 0);
    const answer = await this.#ask(first);
    return typeof answer === 'string' ? unknown(answer) : fromLeader(first, answer.health, answer.leaderless);
  }

  /**
   * Followers do not call each other, so without a leader, the health can blame a peer for a call that failed while
   * the cluster was starting. Such a peer is asked again.
   */
  async #recheck({ health, peers }: Metrics): Promise<MembersReport> {
    const missing = new Set(health.missing);
    const nonVoting = new Set(health.nonVoting);
    const suspects = peers.filter(
      ({ ip, problem }) =>
        (missing.has(ip) || nonVoting.has(ip)) && (isSilence(problem?.code) || problem?.code === 'REJOINING'),
    );
    const recheck = async (ip: string): Promise<void> => {
      const answer = await this.#ask(ip);
      missing.delete(ip);
      nonVoting.delete(ip);
      if (typeof answer === 'string') missing.add(ip);
      else if (answer.rejoining || answer.votes === false) nonVoting.add(ip);
    };
    await Promise.all(suspects.map(({ ip }) => recheck(ip)));
    return { missing: [...missing].sort(), nonVoting: [...nonVoting].sort(), failuresTolerated: null };
  }

  /** Joins the request that is in progress, or has just ended. */
  #ask(ip: string): Promise<Answer> {
    const now = this.#clock.now();
    for (const [id, { expiresAt }] of this.#requests) if (expiresAt <= now) this.#requests.delete(id);
    const shared = this.#requests.get(ip);
    if (shared !== undefined) return shared.answer;
    const request = { answer: this.#send(ip), expiresAt: Infinity };
    this.#requests.set(ip, request);
    void request.answer.then(() => {
      request.expiresAt = this.#clock.now() + SHARED_MS;
    });
    return request.answer;
  }

  async #send(ip: string): Promise<Answer> {
    try {
      const reply = await this.#rpc.ask(ip, { type: 'state' });
      if ('services' in Object(reply)) return 'the Nacos protocol does not report it';
      const status = decodeVotingStatus(reply);
      return isSameNodeId(status.ip, ip) ? status : `${status.ip} answered in place of ${ip}`;
    } catch (error) {
      return `the request to ${ip} failed (${shortError(error)})`;
    }
  }
}

/** @param leaderless how many groups have no leader on that host. Its health then describes those groups */
function fromLeader(ip: string, health: ReportedHealth | null, leaderless: number): MembersReport {
  const { ok, missing = [], nonVoting = [], failuresTolerated = null } = health ?? {};
  if (leaderless > 0) return unknown(`${ip} has groups without a leader`);
  // A node that is handing over, or has lost its lease, tolerates no failure and blames no member.
  const isLeading = failuresTolerated !== null && (ok || missing.length + nonVoting.length > 0);
  return isLeading ? { missing, nonVoting, failuresTolerated } : unknown(`${ip} is no longer leading`);
}

function unknown(unknownReason: string): MembersReport {
  return { missing: [], nonVoting: [], failuresTolerated: null, unknownReason };
}
