import type { RaftCore } from '../core/core.ts';
import { type ErrorReply, RaftError } from '../core/errors.ts';
import type {
  Beat,
  BeatReply,
  HoldRequest,
  MembersRequest,
  PeerReply,
  RaftRequest,
  VoteReply,
} from '../core/messages.ts';
import type { NacosDoneReply } from '../core/nacos/messages.ts';
import { type PeerSnapshot, RaftPeer } from '../core/peer.ts';
import type {
  Founder,
  ReadReply,
  WriteReply,
  WritesReply,
  WritesRequest,
} from '../core/registry/messages.ts';
import type { MembersWrite, Write } from '../core/registry/writes.ts';
import type { Submit } from '../runtime/driving/mailbox.ts';
import { SeenHeartbeats } from '../runtime/driving/seen-heartbeats.ts';
import type { Receive } from '../runtime/transport.ts';
import { decodeBeat, decodeRequest, decodeType, decodeVote } from '../wire/decode.ts';
import { errorReply } from '../wire/error-reply.ts';
import { MAX_FORWARDED } from '../wire/limits.ts';
import type { RaftMetrics } from '../wire/metrics-reply.ts';
import type { HoldReply, LeaderReply, MembersReply, RaftReply, StateReply } from '../wire/replies.ts';
import { type NacosRegistry, nacosDatums } from './nacos/registry.ts';

/**
 * Handlers for requests that complete asynchronously, for example on a commit, a disconnect or a leadership
 * transfer.
 */
export interface LateCalls {
  readonly write: (writes: readonly Omit<Write, 'id'>[]) => readonly Promise<WriteReply>[];
  readonly read: (key: string) => Promise<ReadReply>;
  readonly changeMembers: (asked: Omit<MembersWrite, 'id'>) => Promise<WriteReply>;
  readonly hold: (request: HoldRequest, gone: AbortSignal | undefined) => Promise<HoldReply>;
  readonly resign: (to?: string) => Promise<string>;
  /**
   * Throws if a forwarded call was meant for another cluster. `founder` identifies a cluster by the node that
   * created it.
   */
  readonly checkFounder?: (founder: Founder) => void;
}

/** The metrics and health hooks of a `RaftController`. */
export interface Watch {
  readonly received: (type: RaftRequest['type'] | 'unknown', isRefused: boolean) => void;
  readonly metrics: () => RaftMetrics;
  /** Called with each request whose sender is not a member. */
  readonly isUnknown?: (raw: unknown, request: RaftRequest) => void;
  /** Called with each request that has been decoded. */
  readonly decoded?: (request: RaftRequest) => void;
  /** Called with each request that cannot be decoded, and with its sender according to the transport. */
  readonly undecodable?: (raw: unknown, from: string | undefined, error: unknown) => void;
  /** The remaining startup wait. */
  readonly startupWaitMs?: () => number;
  /** Whether this node has a failed `retry` job that has not succeeded since. */
  readonly hasFailedJob?: () => boolean;
  /** Whether a failed or hung job makes this node a poor choice as the leader. */
  readonly hasJobFault?: () => boolean;
  /** Whether this node has a job or schedule, or undefined if its replies should not say. */
  readonly hasJobs?: () => boolean | undefined;
  /** Called with the id and sender of each `peer` request. */
  readonly asked?: (id: number | undefined, sender?: string) => void;
}

/** Handlers for the admin commands that change the membership. */
export type MemberChanges = Readonly<
  Record<MembersRequest['action'], (ip: string, options?: { readonly priority?: number }) => Promise<void>>
>;

/** Validates untrusted inbound requests and routes them to the core. */
export class RaftController {
  readonly #submit: Submit;
  readonly #lateCalls: LateCalls | undefined;
  readonly #nacos: NacosRegistry | null;
  readonly #watch: Watch | null;
  readonly #changes: MemberChanges | null;
  readonly #seen = new SeenHeartbeats();

  /**
   * The handlers are optional. A request whose handler is missing is rejected with `UNSUPPORTED`.
   *
   * @param late handles reads, writes, `hold` and `resign`
   * @param nacos handles writes under the Nacos rules
   * @param watch counts requests and provides metrics
   * @param changes handles admin commands that change the membership
   */
  constructor(
    submit: Submit,
    late?: LateCalls,
    nacos: NacosRegistry | null = null,
    watch: Watch | null = null,
    changes: MemberChanges | null = null,
  ) {
    this.#submit = submit;
    this.#lateCalls = late;
    this.#nacos = nacos;
    this.#watch = watch;
    this.#changes = changes;
  }

  /**
   * Handles any request. Never rejects: errors are returned as an `ErrorReply`.
   *
   * @param gone aborted if the sender disconnects before the reply
   * @param from the sender according to the transport, for diagnostics
   */
  async receive(raw: unknown, gone?: AbortSignal, from?: string): Promise<RaftReply> {
    let request: RaftRequest | undefined;
    try {
      request = decodeRequest(raw);
      this.#watch?.decoded?.(request);
      const reply = await this.#answer(request, gone);
      this.#watch?.received(request.type, false);
      if ('senderRole' in reply && reply.senderRole === 'unlisted') this.#watch?.isUnknown?.(raw, request);
      return reply;
    } catch (error) {
      this.#watch?.received(request?.type ?? 'unknown', true);
      if (request === undefined) this.#watch?.undecodable?.(raw, from, error);
      if (request && error instanceof RaftError && error.code === 'UNKNOWN_PEER')
        this.#watch?.isUnknown?.(raw, request);
      return errorReply(error);
    }
  }

  /**
   * Handles a vote or pre-vote request.
   *
   * @throws RaftError `BAD_REQUEST`, or an error from `RaftCore.receivedVote`
   */
  async vote(raw: unknown): Promise<VoteReply> {
    const vote = decodeVote(raw);
    return this.#submit((core, now) => core.receivedVote(vote, now));
  }

  /**
   * Handles a heartbeat.
   *
   * @throws RaftError `BAD_REQUEST`, or an error from `RaftCore.receivedBeat`
   */
  async beat(raw: unknown): Promise<BeatReply> {
    const beat = decodeBeat(raw);
    return this.#submit((core, now) => core.receivedBeat(beat, now));
  }

  /** Returns this node's state. The reply repeats the request's `id`. */
  async getPeer(id?: number, sender?: string): Promise<PeerReply> {
    return this.#submit((core, now) => core.getPeer(now, id, sender));
  }

  /** Returns the leader known to this node. */
  async getLeader(): Promise<LeaderReply> {
    return this.#submit((core, now) => ({ leader: knownLeader(core, now) }));
  }

  /** Returns this node's state and its view of the cluster. */
  async getState(): Promise<StateReply> {
    const reply: StateReply = await this.#submit((core, now) => ({
      ip: core.peers.self.ip,
      state: core.peers.role,
      term: core.peers.self.term,
      leader: knownLeader(core, now)?.ip ?? null,
      isLeader: core.isLeader(now),
      ...lease(core, now),
      ...(core.datums === null ? {} : { revision: core.datums.last, isLearner: core.isLearner }),
      rejoining: core.rejoining,
      votes: core.votes,
      peers: core.peers.allPeers().map((peer) => peer.snapshot()),
      members: core.peers.members,
    }));
    if (this.#watch === null) return reply;
    return {
      ...reply,
      startupWaitMs: this.#watch.startupWaitMs?.() ?? 0,
      health: this.#watch.metrics().health,
    };
  }

  #onHeartbeat(core: RaftCore, beat: Beat, now: number): BeatReply {
    if (!core.peers.isNacos) this.#seen.check(beat, now, core.timing.heartbeatMs);
    return core.receivedBeat(beat, now);
  }

  #withJobState(reply: BeatReply): BeatReply {
    const hasJobs = this.#watch?.hasJobs?.();
    return {
      ...reply,
      ...(this.#watch?.hasFailedJob?.() === true && { jobFailed: true }),
      ...(this.#watch?.hasJobFault?.() === true && { jobFault: true }),
      ...(hasJobs !== undefined && { hasJobs }),
    };
  }

  get #nacosRegistry(): NacosRegistry {
    return requireFeature(this.#nacos, 'this node does not accept Nacos writes');
  }

  get #late(): LateCalls {
    return requireFeature(
      this.#lateCalls,
      'this node does not accept reads, writes, hold requests or admin commands',
    );
  }

  #answer(request: RaftRequest, gone: AbortSignal | undefined): RaftReply | Promise<RaftReply> {
    switch (request.type) {
      case 'vote':
        return this.#submit((core, now) => core.receivedVote(request, now));
      case 'beat':
        return this.#submit((core, now) => this.#withJobState(this.#onHeartbeat(core, request, now)));
      case 'transfer':
        return this.#submit((core, now) => core.receivedTransfer(request, now));
      case 'peer':
        this.#watch?.asked?.(request.id, request.sender);
        return this.getPeer(request.id, request.sender);
      case 'writes':
      case 'read':
      case 'member':
        return this.#answerForwarded(request);
      case 'hold':
        return this.#late.hold(request, gone);
      case 'beats':
      case 'groups':
        throw new RaftError(
          'UNSUPPORTED',
          'group requests require a RaftHost, but this process runs a RaftNode',
        );
      case 'keys':
        return this.#submit((core, now) => core.listKeys(request.at, request.from, now));
      case 'datums':
        return this.#submit((core, now) => core.listDatums(request.at, request.keys, now));
      case 'leader':
        return this.getLeader();
      case 'state':
        return this.getState();
      case 'resign':
        return this.#late.resign(request.to).then((successor) => ({ successor }));
      case 'members':
        return this.#changeMembers(request);
      case 'metrics':
        // Bypasses the queue, so that metrics can report a backlog instead of waiting behind it.
        return requireFeature(this.#watch, 'this node does not collect metrics').metrics();
      case 'nacosGet':
        return this.#submit((core) => nacosDatums(core).received(request));
      case 'nacosCommit':
        return this.#submit((core, now) => nacosDatums(core).receivedCommit(request, now)).then(done);
      case 'nacosDelete':
        return this.#submit((core, now) => nacosDatums(core).receivedDelete(request, now)).then(done);
      case 'nacosPublish':
        return this.#nacosRegistry.publish(request).then(done);
      case 'nacosRemove':
        return this.#nacosRegistry.remove(request).then(done);
    }
  }

  #answerForwarded(
    request: Extract<RaftRequest, { type: 'writes' | 'read' | 'member' }>,
  ): Promise<RaftReply> {
    if (request.founder !== undefined) this.#late.checkFounder?.(request.founder);
    if (request.type === 'writes') return this.#write(request);
    if (request.type === 'read') return this.#late.read(request.key);
    return this.#late.changeMembers({ ...request, forward: request });
  }

  async #write({ process, term, writes }: WritesRequest): Promise<WritesReply> {
    const taken = writes.slice(0, MAX_FORWARDED);
    const outcomes = this.#late.write(
      taken.map(({ number, ...write }) => ({ ...write, forward: { process, number, term } })),
    );
    const refused = writes.slice(MAX_FORWARDED).map(() => TOO_MANY);
    return {
      outcomes: [...(await Promise.all(outcomes.map((outcome) => outcome.catch(errorReply)))), ...refused],
    };
  }

  async #changeMembers({ action, ip, priority }: MembersRequest): Promise<MembersReply> {
    const refusal = 'membership changes at run time require the registry option';
    const changes = requireFeature(this.#changes, refusal);
    if (action === 'addPeer' && priority !== undefined) {
      await changes.addPeer(ip, { priority });
      return { changed: true, priority };
    }
    await changes[action](ip);
    return { changed: true };
  }
}

/**
 * Wraps `receive` to reject admin commands. Passing a flag to `receive` instead would be unsafe: an
 * application's own wrapper could forget to forward the flag, and admin commands would then be allowed.
 * Requests without a valid type pass through, and `receive` rejects them.
 */
export function withoutAdminCommands(receive: Receive): Receive {
  return (raw, from, gone) =>
    ADMIN_COMMANDS.has(decodeType(raw)) ? Promise.resolve(ADMIN_UNAUTHORIZED) : receive(raw, from, gone);
}

const ADMIN_COMMANDS: ReadonlySet<string | null> = new Set<RaftRequest['type']>(['resign', 'members']);
const ADMIN_UNAUTHORIZED: ErrorReply = {
  code: 'UNAUTHORIZED',
  message: 'admin commands require a secret, or remoteOrders: true',
};

const TOO_MANY: ErrorReply = { code: 'BUSY', message: `more than ${MAX_FORWARDED} writes in one request` };

const DONE: NacosDoneReply = { done: true };
const done = (): NacosDoneReply => DONE;

/** Returns the known leader. A node reports itself as the leader only while it holds the lease. */
function knownLeader(core: RaftCore, now: number): PeerSnapshot | null {
  const { leader, self } = core.peers;
  if (leader === null || (leader.ip === self.ip && !core.isLeader(now))) return null;
  return RaftPeer.from(leader).snapshot();
}

function lease(core: RaftCore, now: number): Pick<StateReply, 'leaseMs'> {
  const leaseMs = core.leaseLeftMs(now);
  return leaseMs > 0 && Number.isFinite(leaseMs) ? { leaseMs } : {};
}

/** Returns `part`. @throws RaftError `UNSUPPORTED` if `part` is missing */
function requireFeature<T>(part: T | null | undefined, refusal: string): T {
  if (part === null || part === undefined) throw new RaftError('UNSUPPORTED', refusal);
  return part;
}
