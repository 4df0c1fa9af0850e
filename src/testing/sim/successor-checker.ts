import type { RaftRequest } from '../../core/messages.js';
import { resolveTiming } from '../../core/timing.js';
import type { RaftReply } from '../../wire/replies.js';
import type { GroupMember, Process, SimState } from './state.js';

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
}

/**
 * Checks that a leader that chooses its own successor does not pass over a ready voter with a higher priority
 * (section 3, transfer). The checker sees only messages, so it counts a voter as ready only beyond doubt.
 */
export class SuccessorChecker {
  readonly #state: SimState;
  readonly #heartbeatsMs: ReadonlyMap<string, number>;
  readonly #links = new WeakMap<Process, Map<string, Link>>();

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
    // The leader does not know of a reply that is queued behind its own save.
    link.match = data?.ok === true && !to.disk.isWriting ? data.match.seq : -1;
  }

  /** Called when `from` sends a leadership transfer to `to`. */
  onTransferSent(from: GroupMember, to: string): void {
    const { process, leadership, namedSuccessors } = from;
    const { groups } = this.#state.options;
    const mayBeBalancing = groups?.options.balance === true && !process.isStopping;
    if (leadership === null || namedSuccessors.has(to) || mayBeBalancing) return;
    // A new leader has not heard from every voter yet.
    if (Math.min(leadership.until, this.#now) - leadership.since < 3 * this.#heartbeatMs(process)) return;
    const members = process.node?.members ?? process.members;
    const priority = members.find(({ ip }) => ip === to)?.priority ?? 0;
    const better = members.find(
      (other) =>
        other.ip !== from.ip &&
        !other.observer &&
        other.priority > priority &&
        this.#isReady(process, other.ip),
    );
    if (better !== undefined)
      this.#state.report(
        'JOB',
        from.label,
        `hands over to ${to}, although ${better.ip} is ready and has a higher priority`,
      );
  }

  #isReady(process: Process, ip: string): boolean {
    const link = this.#links.get(process)?.get(ip);
    if (link === undefined) return false;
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
    const link = links.get(ip) ?? { open: new Map(), troubleAt: -Infinity, store: undefined, match: -1 };
    this.#links.set(process, links.set(ip, link));
    return link;
  }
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
