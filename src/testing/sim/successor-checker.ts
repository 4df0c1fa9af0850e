import type { RaftRequest } from '../../core/messages.ts';
import { resolveTiming } from '../../core/timing.ts';
import type { RaftReply } from '../../wire/replies.ts';
import type { GroupMember, Process, SimState } from './state.ts';

/** For how many election timeouts a request that has not succeeded may still be reported as failed. */
const DOUBT_TIMEOUTS = 6;

/** What one process has seen of one peer. */
interface Link {
  /** The send times of the requests that have not succeeded, oldest first. */
  readonly open: Map<RaftRequest, number>;
  /** When a reply last was slow, was a rejection, or came from another store. */
  troubleAt: number;
  /** The peer's store id and its last batch, according to its latest heartbeat reply. */
  store: number | undefined;
  match: number;
  /** When the latest heartbeat reply arrived. */
  repliedAt: number;
  /** The groups in which the peer reports a job fault, and since when it has done so without a break. */
  faultySince: ReadonlyMap<string, number>;
}

/**
 * Checks that a leader that chooses its own successor does not pass over a better voter (section 3, choosing the
 * successor). The checker sees only messages, so it counts a voter as ready only beyond doubt.
 */
export class SuccessorChecker {
  readonly #state: SimState;
  readonly #heartbeatsMs: ReadonlyMap<string, number>;
  readonly #links = new WeakMap<Process, Map<string, Link>>();
  /** The newest batch that each process has sent, and when it first did so. */
  readonly #lastBatches = new WeakMap<Process, { readonly seq: number; readonly sentAt: number }>();

  constructor(state: SimState) {
    this.#state = state;
    this.#heartbeatsMs = new Map(
      state.machines.map(({ ip, leaderTimeoutMs }) => [ip, resolveTiming({ leaderTimeoutMs }).heartbeatMs]),
    );
  }

  onRequestSent(from: Process, to: string, request: RaftRequest): void {
    // A long poll stays open on purpose.
    if (request.type === 'hold') return;
    const { open } = this.#link(from, to);
    for (const [old, sentAt] of open) {
      if (sentAt >= this.#doubtSince(from)) break;
      open.delete(old);
    }
    open.set(request, this.#now);
    const seq = request.type === 'beat' ? request.data?.batches.at(-1)?.revision.seq : undefined;
    if (seq !== undefined && seq > (this.#lastBatches.get(from)?.seq ?? 0))
      this.#lastBatches.set(from, { seq, sentAt: this.#now });
  }

  onReplyReceived(by: string, to: Process, request: RaftRequest, reply: RaftReply): void {
    const link = this.#link(to, by);
    const sentAt = link.open.get(request) ?? -Infinity;
    link.open.delete(request);
    if (request.type !== 'beat' && request.type !== 'beats') {
      if (isRejection(reply)) link.troubleAt = this.#now;
      return;
    }
    const { store, data } = reply as { store?: number; data?: { ok: boolean; match: { seq: number } } };
    const isSlow = this.#now - sentAt > this.#heartbeatMs(to) / 2;
    const isOtherList = request.type === 'beats' && 'version' in reply && reply.version !== request.version;
    if (isRejection(reply) || isSlow || isOtherList || store !== link.store) link.troubleAt = this.#now;
    link.store = store;
    link.repliedAt = this.#now;
    link.faultySince = new Map(
      faultyGroupsOf(reply).map((group) => [group, link.faultySince.get(group) ?? this.#now]),
    );
    // The leader does not know of a reply that is queued behind its own save.
    link.match = data?.ok === true && !to.disk.isWriting ? data.match.seq : -1;
  }

  /** Called when `from` sends a leadership transfer to `to`. */
  onTransferSent(from: GroupMember, to: string): void {
    const { process, leadership, namedSuccessors } = from;
    if (leadership === null || namedSuccessors.has(to)) return;
    // A new leader has not heard from every voter yet.
    if (Math.min(leadership.until, this.#now) - leadership.since < 3 * this.#heartbeatMs(process)) return;
    const members = process.node?.members ?? process.members;
    const priority = members.find(({ ip }) => ip === to)?.priority ?? 0;
    const mayBeBalancing = this.#state.options.groups?.options.balance === true && !process.isStopping;
    for (const other of members) {
      if (other.ip === from.ip || other.ip === to || other.observer || other.priority === 0) continue;
      const reason = this.#advantageOf(other.ip, to, from, other.priority > priority && !mayBeBalancing);
      if (reason !== null)
        this.#state.report('JOB', from.label, `hands over to ${to}, although ${other.ip} ${reason}`);
    }
  }

  /** Says why `ip` should have taken over instead of `to`, or returns null. */
  #advantageOf(
    ip: string,
    to: string,
    { process, group, leadership }: GroupMember,
    hasPriority: boolean,
  ): string | null {
    if (!this.#isReady(process, ip))
      return hasPriority && this.#isCatchingUp(process, ip)
        ? 'lacks the newest batch, but otherwise is ready and has a higher priority'
        : null;
    if (hasPriority) return 'is ready and has a higher priority';
    const target = this.#link(process, to);
    if ((target.faultySince.get(group) ?? Infinity) < this.#doubtSince(process))
      return 'is ready and has no job fault';
    // A host's transfer can wait in its outbox after the choice was made.
    const heardAt = Math.min(this.#link(process, ip).repliedAt, leadership?.until ?? Infinity);
    return heardAt - target.repliedAt > 4 * this.#heartbeatMs(process)
      ? 'is ready and has not gone silent'
      : null;
  }

  /**
   * Whether `ip` replies promptly, and the last batch is so new that the leader cannot have waited for
   * `requestTimeoutMs`, which is half a heartbeat interval.
   */
  #isCatchingUp(process: Process, ip: string): boolean {
    const { open, troubleAt, match } = this.#link(process, ip);
    const oldest = Math.min(this.#lastBatches.get(process)?.sentAt ?? -Infinity, ...open.values());
    return (
      match >= 0 &&
      troubleAt < this.#doubtSince(process) &&
      this.#now - oldest < this.#heartbeatMs(process) / 4
    );
  }

  #isReady(process: Process, ip: string): boolean {
    const link = this.#links.get(process)?.get(ip);
    if (link === undefined || link.repliedAt === -Infinity) return false;
    const hasLastBatch = process.dataChecker === null || link.match >= process.dataChecker.held.last.seq;
    return hasLastBatch && Math.max(link.troubleAt, ...link.open.values()) < this.#doubtSince(process);
  }

  get #now(): number {
    return this.#state.scheduler.now;
  }

  #doubtSince({ ip }: Process): number {
    return this.#now - DOUBT_TIMEOUTS * this.#state.machine(ip).leaderTimeoutMs;
  }

  #heartbeatMs({ ip }: Process): number {
    return this.#heartbeatsMs.get(ip) ?? 0;
  }

  #link(process: Process, ip: string): Link {
    const links = this.#links.get(process) ?? new Map<string, Link>();
    const link = links.get(ip) ?? {
      open: new Map(),
      troubleAt: -Infinity,
      store: undefined,
      match: -1,
      repliedAt: -Infinity,
      faultySince: new Map(),
    };
    this.#links.set(process, links.set(ip, link));
    return link;
  }
}

/** A cluster of nodes is a single group with the empty name. */
function faultyGroupsOf(reply: RaftReply): readonly string[] {
  if ('jobFault' in reply) return [''];
  return 'faulty' in reply ? (reply.faulty ?? []) : [];
}

/** Whether a reply rejects any part of its request, or otherwise speaks against its sender as a successor. */
function isRejection(reply: RaftReply): boolean {
  if ('replies' in reply) return reply.replies.some(isRejection);
  return (
    'code' in reply ||
    'learner' in reply ||
    'faulty' in reply ||
    'jobFault' in reply ||
    ('refused' in reply && reply.refused.length > 0)
  );
}
