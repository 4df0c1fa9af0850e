import {
  type Member,
  type PeerSnapshot,
  RaftError,
  RaftNode,
  type RaftNodeOptions,
  type RaftRequest,
  type StoredState,
} from 'raftbeat';
import { A, B, C, H, IN_USE, L, TIMING } from '../constants.ts';
import { type Answered, Network, type Sent, TestTransport } from './network.ts';
import { TestStore } from './store.ts';
import { type VirtualProcess, World } from './time.ts';

/** A node and its test doubles. */
export interface Peer {
  readonly ip: string;
  readonly node: RaftNode;
  readonly host: VirtualProcess;
  readonly store: TestStore;
  readonly transport: TestTransport;
  /** The node's events, in order, formatted like `makeLeader b:1 2`. */
  readonly events: string[];
  readonly errors: RaftError[];
}

/**
 * Returns a deterministic substitute for `Math.random`. Successive values differ, so each process draws a
 * different process id. The values are too small to affect timing.
 */
export function smallNumbers(): () => number {
  let draws = 0;
  return () => (++draws % 1_000) / 1_000_000;
}

export interface NodeClusterOptions extends Partial<RaftNodeOptions> {
  readonly stored?: StoredState | null;
  readonly durable?: boolean;
  /** Whether to register event listeners. @default true */
  readonly listens?: boolean;
}

/**
 * A cluster of nodes on virtual time. Each outbound message must contain only state that the sender has saved
 * (protocol rule D4). `tooEarly` collects the messages that break this rule.
 */
export class NodeCluster {
  readonly world = new World();
  readonly network = new Network(this.world);
  readonly peers: readonly Peer[];
  readonly tooEarly: string[] = [];

  constructor(members: readonly (string | Member)[] = [A, B, C], options: NodeClusterOptions = {}) {
    const ips = members.map((member) => (typeof member === 'string' ? member : member.ip));
    this.peers = ips.map((ip) => this.#peer(ip, members, options));
    if (options.rules !== 'nacos')
      this.network.onLeaving = (ip, request, reply) => this.#audit(ip, request, reply);
  }

  get now(): number {
    return this.world.now;
  }

  peer(ip: string): Peer {
    const peer = this.peers.find((known) => known.ip === ip);
    if (peer === undefined) throw new Error(`no peer ${ip}`);
    return peer;
  }

  node(ip: string): RaftNode {
    return this.peer(ip).node;
  }

  async start(): Promise<void> {
    await Promise.all(this.peers.map(({ node }) => node.start()));
  }

  advance(ms: number): Promise<void> {
    return this.world.advance(ms);
  }

  /** Advances time until the predicate `holds` returns true, and returns the elapsed time. */
  async until(holds: () => boolean, ms = 5 * L): Promise<number> {
    const start = this.now;
    if (!(await this.world.until(holds, ms))) throw new Error(`not within ${ms} ms: ${holds}`);
    return this.now - start;
  }

  /** Advances time until `promise` settles, and returns its value. */
  settle<T>(promise: Promise<T>, ms = 5 * L): Promise<T> {
    return this.world.settle(promise, ms);
  }

  /** Like `settle`, but returns the error's code if `promise` rejects. */
  resultOf<T>(promise: Promise<T>, ms?: number): Promise<T | string> {
    const codeOf = (error: unknown): string => (error instanceof RaftError ? error.code : String(error));
    return this.settle(promise.catch(codeOf), ms);
  }

  /** Starts all nodes, and waits until all of them know a leader. */
  async elect(): Promise<{ readonly leader: Peer; readonly followers: readonly [Peer, Peer, ...Peer[]] }> {
    await this.start();
    await this.until(() => this.peers.every(({ node }) => node.leader !== null));
    const { leader, followers } = this.#roles();
    return { leader, followers: followers as unknown as readonly [Peer, Peer, ...Peer[]] };
  }

  /** The ids of the nodes that claim to be the leader. */
  get leaders(): readonly string[] {
    return this.peers.filter(({ node }) => node.isLeader()).map(({ ip }) => ip);
  }

  /** Returns the requests of the given type that were sent by `from`. Pre-votes count as a separate type. */
  sent(from: string, type: RaftRequest['type'] | 'preVote'): readonly Sent[] {
    return this.network.sent.filter((sent) => sent.from === from && typeOf(sent.request) === type);
  }

  /** Returns the replies that the node `from` gave to requests of the given type. */
  answered(from: string, type: RaftRequest['type'] | 'preVote'): readonly Answered[] {
    return this.network.answered.filter((reply) => reply.from === from && typeOf(reply.request) === type);
  }

  #roles(): { readonly leader: Peer; readonly followers: readonly Peer[] } {
    const leader = this.peers.find(({ node }) => node.isLeader());
    if (leader === undefined) throw new Error('there is no leader');
    return { leader, followers: this.peers.filter((peer) => peer !== leader) };
  }

  #peer(ip: string, members: readonly (string | Member)[], options: NodeClusterOptions): Peer {
    const { stored = IN_USE, durable = false, listens = true, ...rest } = options;
    const host = this.world.host();
    const store = new TestStore(stored, durable);
    const transport = new TestTransport(this.network, host);
    const node = new RaftNode({
      ...TIMING,
      ip,
      members,
      store,
      transport,
      clock: host,
      random: () => 0,
      ...rest,
    });
    const peer: Peer = { ip, node, host, store, transport, events: [], errors: [] };
    if (listens) listen(peer);
    return peer;
  }

  #audit(ip: string, request: RaftRequest, reply: unknown): void {
    const saved = this.peer(ip).store.state ?? IN_USE;
    const revealed = (reply ?? ('peer' in request ? request.peer : undefined)) as PeerSnapshot | undefined;
    if (revealed?.state === undefined || !['vote', 'beat'].includes(request.type)) return;
    const isPreVote = reply === undefined && request.type === 'vote' && request.preVote === true;
    const term = isPreVote ? revealed.term - 1 : revealed.term;
    const promisedMs = request.type === 'beat' && reply !== undefined ? (request.leaderTimeoutMs ?? L) : 0;
    const isSaved =
      saved.term > term || (saved.term === term && (isPreVote || saved.voteFor === revealed.voteFor));
    if (isSaved && saved.promisedMs >= promisedMs) return;
    this.tooEarly.push(
      `${ip} ${typeOf(request)} ${JSON.stringify(revealed)} with ${JSON.stringify(saved)} in its store`,
    );
  }
}

/** A cluster, and the roles of its nodes after the first election. */
export type ElectedCluster = Awaited<ReturnType<NodeCluster['elect']>> & { readonly cluster: NodeCluster };

/** Creates a three-node cluster, elects a leader, and then advances time by one heartbeat interval. */
export async function electedCluster(options: NodeClusterOptions = {}): Promise<ElectedCluster> {
  const cluster = new NodeCluster([A, B, C], { random: smallNumbers(), ...options });
  const roles = await cluster.elect();
  await cluster.advance(H);
  return { cluster, ...roles };
}

/** Like `electedCluster`, with the registry enabled. */
export function registryCluster(options: NodeClusterOptions = {}): Promise<ElectedCluster> {
  return electedCluster({ registry: true, ...options });
}

function typeOf(request: RaftRequest): RaftRequest['type'] | 'preVote' {
  return request.type === 'vote' && request.preVote === true ? 'preVote' : request.type;
}

function listen({ node, events, errors }: Peer): void {
  node.on('stateChange', ({ from, to, term }) => void events.push(`stateChange ${from}>${to} ${term}`));
  node.on('makeLeader', ({ leader, term }) => void events.push(`makeLeader ${leader.ip} ${term}`));
  node.on('leaderLost', ({ leader, term }) => void events.push(`leaderLost ${leader.ip} ${term}`));
  node.on('leaderElectFinished', ({ term }) => void events.push(`leaderElectFinished ${term}`));
  node.on('warning', ({ code }) => void events.push(`warning ${code}`));
  node.on('error', (error) => void errors.push(error));
}
