import type { RaftNode } from '../node/node.ts';
import type { PeerMetrics, RaftMetrics } from '../wire/metrics-reply.ts';
import type { Discovery } from './discovery.ts';

/** How long a restart may take before the voter is assumed to be gone. */
const LONGEST_RESTART_MS = 300_000;

/**
 * Warns about voters that seem to be gone for good, during one leadership. They still count toward the
 * quorum, so a cluster whose nodes are replaced under new names eventually loses its quorum, and can then no
 * longer remove them.
 *
 * A rolling restart stops one voter at a time, briefly, and promotes none. Anything else causes the warning.
 */
export class DeadVoterWatch {
  readonly #raft: RaftNode;
  readonly #discovery: Discovery;
  readonly #startedAt = performance.now();
  #promoted: { readonly ip: string; readonly at: number } | null = null;
  #reported: readonly string[] = [];

  constructor(raft: RaftNode, discovery: Discovery) {
    this.#raft = raft;
    this.#discovery = discovery;
  }

  onPromoted(ip: string): void {
    this.#promoted = { ip, at: performance.now() };
    this.check();
  }

  check(): void {
    const metrics = this.#raft.metrics();
    const now = performance.now();
    const leadingMs = now - this.#startedAt;
    // Until a new leader has heard from every peer, its metrics may show failures from long ago.
    if (leadingMs < metrics.leaderTimeoutMs / 2) return;
    const dead = metrics.peers.filter((peer) => peer.isVoter && this.#isDown(peer, metrics));
    const limitMs = Math.min(LONGEST_RESTART_MS, now - (this.#promoted?.at ?? -Infinity));
    const isRestart =
      dead.length === 1 && dead.every(({ silentMs }) => Math.min(silentMs ?? leadingMs, leadingMs) < limitMs);
    const ids = dead.map(({ ip }) => ip);
    this.#reported = this.#reported.filter((ip) => ids.includes(ip));
    if (isRestart || ids.length === this.#reported.length) return;
    this.#reported = ids;
    this.#raft.emit('warning', { code: 'DISCOVERY_STALLED', message: this.#describe(ids) });
  }

  /** One failed heartbeat is enough for a peer that lookups no longer find. */
  #isDown({ ip, problem }: PeerMetrics, { health }: RaftMetrics): boolean {
    if (problem === null) return health.missing.includes(ip);
    const isSilent = problem.code === 'UNREACHABLE' || problem.code === 'TIMEOUT';
    return isSilent && (health.missing.includes(ip) || this.#addressOf(ip) === '');
  }

  /** A stand-in for `Discovery`, as in a test, may have only `peers` and `nextLook`. */
  #addressOf(ip: string): string {
    return this.#discovery.address?.(ip) ?? ip;
  }

  #describe(dead: readonly string[]): string {
    const self = this.#raft.ip;
    // Prefer the newest voter as the command's URL, because this node may be the next to be replaced.
    const newest = this.#promoted?.ip ?? self;
    const contact = dead.includes(newest) ? self : newest;
    const url = quote(this.#addressOf(contact) || contact);
    const commands = dead.map((ip) => `\`npx raftbeat members ${url} --remove ${quote(ip)}\``);
    return (
      `voters that do not respond still count toward the quorum: ${dead.join(', ')}. If they are gone for good, ` +
      `remove them before you stop another node, or the cluster may lose its quorum permanently. Run ${commands.join(' and ')} ` +
      "with the cluster's secret and any TLS settings, or call removePeer(). The removeAfterMs option automates this"
    );
  }
}

/** Quotes an argument that a shell would otherwise interpret, such as an IPv6 address. */
function quote(text: string): string {
  return /^[\w.:/-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
