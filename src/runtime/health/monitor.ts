import type { RaftError } from '../../core/errors.ts';
import type { AwaitedVoter } from '../../core/joining/founding.ts';
import type { Member } from '../../core/membership.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { findMember, isSameNodeId } from '../../core/node-id.ts';
import type { Health } from '../../wire/metrics-reply.ts';
import { systemClock } from '../clock.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';
import type { BusLink, LinkDoubt } from './bus-link.ts';
import type { ClusterView } from './cluster-view.ts';
import { DuplicateIdDetector } from './duplicate-id.ts';
import { EventLoopMonitor } from './event-loop.ts';
import { healthOf } from './health.ts';
import { idsOf, isUnreachable, type MemberStatus } from './member-status.ts';
import { NoLeaderWatch } from './no-leader.ts';
import { PeerPoller } from './peer-poller.ts';
import { withPollResult } from './poll-result.ts';
import { UnknownPeerDetector } from './unknown-peer.ts';
import type { RaftWarning } from './warnings.ts';

type MonitorOptions = Pick<ResolvedRuntimeOptions, 'ip' | 'transport' | 'clock' | 'random' | 'timing'>;

/** The node or host that a `HealthMonitor` watches. */
export interface Monitored {
  /** Under the Nacos rules there are no leases and no startup wait, and peers cannot be polled. */
  readonly kind: 'node' | 'nacos' | 'host';
  readonly members: () => readonly Required<Member>[];
  readonly hasRegistry?: boolean;
  /** Whether the `members` option lists no other voter, so that an empty store starts a new cluster. */
  readonly listsOnlyItself?: boolean;
  /** The voters that the first election is waiting for. This applies only to a cluster that may be new. */
  readonly awaited: () => readonly AwaitedVoter[];
  readonly health: () => Health;
  readonly warn: (warning: RaftWarning) => void;
  readonly error: (error: RaftError) => void;
}

/** Runs the health checks of a node or host, from one start to the next stop. */
export class HealthMonitor {
  readonly #options: MonitorOptions;
  readonly #owner: Monitored;
  readonly #noLeader: NoLeaderWatch;
  readonly #poller: PeerPoller;
  readonly #duplicateId: DuplicateIdDetector;
  readonly #unknownPeers: UnknownPeerDetector;
  #link: BusLink | undefined;
  #eventLoop: EventLoopMonitor | null = null;
  #isRunning = false;
  #startedAt: number | null = null;
  #startupWaitEnd: number | null = null;

  constructor(options: MonitorOptions, owner: Monitored) {
    this.#options = options;
    this.#owner = owner;
    this.#poller = new PeerPoller(options);
    this.#duplicateId = new DuplicateIdDetector(options, owner.error, owner.kind === 'host');
    this.#unknownPeers = new UnknownPeerDetector((message) => owner.warn({ code: 'STRANGER', message }));
    this.#noLeader = new NoLeaderWatch(options.clock, options.timing.leaderTimeoutMs, {
      diagnose: () => {
        if (this.#usesLeases && this.startupWaitMs === 0)
          for (const { ip } of this.#polledMembers) void this.#poller.poll(ip);
      },
      isFirstStartBlocked: () => owner.awaited().some(({ isRunning }) => !isRunning),
      hasFailedCall: () => {
        // A peer that rejects calls with `REJOINING` is reported as non-voting, not as missing.
        const { missing, nonVoting } = owner.health();
        return [...missing, ...nonVoting].some((ip) => !isSameNodeId(ip, options.ip));
      },
      warn: () => {
        if (!this.#isRunning) return;
        owner.warn({ code: 'NO_LEADER', message: owner.health().text });
        void this.#duplicateId.check();
      },
    });
  }

  /**
   * Starts the health checks. Call this after the transport has started.
   *
   * @param promisedMs the longest time for which this node has promised a leader not to vote for another
   *   node. The value comes from the store. After startup, the node waits at least this long before it votes
   * @param link the transport's link to its broker, if it has one
   */
  start(promisedMs: number, link?: BusLink): void {
    const { clock, timing } = this.#options;
    this.#isRunning = true;
    this.#link = link;
    link?.setElectionTimeout(timing.leaderTimeoutMs);
    this.#startedAt = clock.now();
    const waits = this.#usesLeases || (this.#owner.kind !== 'nacos' && promisedMs > 0);
    this.#startupWaitEnd = clock.now() + (waits ? Math.max(timing.leaderTimeoutMs, promisedMs) : 0);
    // Monitor the event loop only on the real clock. With a fake clock, a test that skips ahead would look
    // like a blocked event loop.
    if (clock === systemClock)
      this.#eventLoop = new EventLoopMonitor(clock, timing, (message) => {
        if (this.#usesLeases) this.#owner.warn({ code: 'EVENT_LOOP_DELAY', message });
      });
    void this.#duplicateId.check();
  }

  stop(): void {
    this.#isRunning = false;
    this.#noLeader.clear();
    this.#poller.stop();
    this.#duplicateId.stop();
    this.#eventLoop?.stop();
  }

  /**
   * How much longer this node must wait after startup before it votes. Before a restart, the node may have
   * agreed with a leader not to vote for another node for some time, and that time must pass first.
   */
  get startupWaitMs(): number {
    const { clock, timing } = this.#options;
    // The only host may have stored a promise in a group that it no longer opens.
    if (this.#isRunning && !this.#usesLeases && this.leaderlessGroups.length === 0) return 0;
    const leftMs =
      this.#startupWaitEnd === null ? timing.leaderTimeoutMs : this.#startupWaitEnd - clock.now();
    return Math.max(0, Math.ceil(leftMs));
  }

  get uptimeMs(): number {
    return this.#startedAt === null ? 0 : Math.floor(this.#options.clock.now() - this.#startedAt);
  }

  /** The groups without a leader, longest wait first. */
  get leaderlessGroups(): readonly string[] {
    return this.#noLeader.groups;
  }

  /** Records whether the node, or one group of the host, is waiting for a leader. */
  setLeaderless(isLeaderless: boolean, group = ''): void {
    if (isLeaderless) this.#noLeader.add(group);
    else this.#noLeader.delete(group);
  }

  onPeerRequest(id: number | undefined): void {
    this.#duplicateId.onPeerRequest(id);
  }

  onUnknownGroup(group: string): void {
    this.#duplicateId.onUnknownGroup(group);
  }

  /**
   * Warns if requests keep coming from a sender that is not a member. `raw` is `request` before decoding.
   */
  checkSender(request: RaftRequest, raw: unknown): void {
    const sender = senderOf(request);
    const members = this.#owner.members();
    const { kind, hasRegistry, listsOnlyItself } = this.#owner;
    const self = findMember(members, this.#options.ip);
    // Do not warn if this node was removed from the cluster, because a removed node rejects every sender.
    if (sender === undefined || self === undefined) return;
    const entry = findMember(members, sender);
    const yields = isHeartbeat(request) && !hasRegistry && kind !== 'nacos' && !self.observer;
    if (entry === undefined && yields)
      this.#unknownPeers.onUnlistedLeader(self.ip, sender, raw, idsOf(members));
    else if (entry === undefined)
      this.#unknownPeers.onRejected(sender, raw, idsOf(members), hasRegistry && listsOnlyItself);
    else if (hasRegistry && entry.observer && request.type === 'beat')
      this.#unknownPeers.onForeignLeader(sender);
  }

  health(): Health {
    return this.#owner.health();
  }

  /** Computes health from the owner's view and the results of the checks. */
  assess(view: ClusterView): Health {
    const { clock, timing } = this.#options;
    const peers = view.peers.map((peer) => this.#refine(peer, view.self));
    const silent = peers.filter(isUnreachable);
    const linkDoubt = this.#link?.doubt(idsOf(silent)) ?? undefined;
    const { self, unlistedLeader } = view;
    const yields = !self.observer && clock.now() < (unlistedLeader?.until ?? -Infinity);
    return healthOf({
      ...view,
      self: {
        ...self,
        unlistedLeader: yields ? unlistedLeader?.ip : undefined,
        eventLoopDelay: this.#usesLeases ? (this.#eventLoop?.delay ?? null) : null,
      },
      peers: linkDoubt === undefined ? peers : peers.map((peer) => withDoubt(peer, linkDoubt)),
      linkDoubt,
      isLossUnconfirmed: silent.some(({ ip, observer }) => !observer && this.#link?.mayBeRunning(ip)),
      awaited: view.role === 'leaderless' ? this.#owner.awaited() : [],
      leaderTimeoutMs: timing.leaderTimeoutMs,
      startupWaitMs: this.startupWaitMs,
      now: clock.wallNow(),
    });
  }

  #refine(peer: MemberStatus, self: MemberStatus): MemberStatus {
    const polled = this.#noLeader.isOverdue ? this.#poller.resultOf(peer.ip) : null;
    const status = polled === null ? peer : withPollResult(peer, polled, self);
    return status.problem?.code === 'REJOINING' ? { ...status, noVote: 'emptyStore' } : status;
  }

  get #otherMembers(): readonly Member[] {
    return this.#owner.members().filter(({ ip }) => !isSameNodeId(ip, this.#options.ip));
  }

  get #otherVoters(): readonly Member[] {
    return this.#otherMembers.filter(({ observer }) => !observer);
  }

  /**
   * The members to poll. With a registry this includes observers, because one of them may hold the newest
   * data.
   */
  get #polledMembers(): readonly Member[] {
    return this.#owner.hasRegistry ? this.#otherMembers : this.#otherVoters;
  }

  get #usesLeases(): boolean {
    return this.#owner.kind !== 'nacos' && this.#otherVoters.length > 0;
  }
}

/** Replaces the error of a silent peer, which may be a bare timeout, or older than the doubt. */
function withDoubt(peer: MemberStatus, doubt: LinkDoubt): MemberStatus {
  if (peer.problem === null || !isUnreachable(peer)) return peer;
  return { ...peer, problem: { ...peer.problem, message: doubt.describeSilence(peer.ip) } };
}

function isHeartbeat(request: RaftRequest): boolean {
  return request.type === 'beats' || (request.type === 'beat' && request.peer.state === 'LEADER');
}

function senderOf(request: RaftRequest): string | undefined {
  if (request.type === 'groups')
    return request.requests.map((inner) => senderOf(inner.request)).find(Boolean);
  if (request.type === 'beats') return request.ip;
  if (request.type === 'peer') return request.sender;
  return 'peer' in request ? request.peer.ip : undefined;
}
