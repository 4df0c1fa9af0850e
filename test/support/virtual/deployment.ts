import { type Health, MemoryStore, RaftNode, type RaftNodeOptions, type RaftWarning } from 'raftbeat';
import { type RaftGroup, RaftHost } from 'raftbeat/host';
import { MemoryGroupStore } from '../../../src/host/group-store.ts';
import { L, TIMING } from '../constants.ts';
import { Network, TestTransport } from './network.ts';
import { smallNumbers } from './node-cluster.ts';
import { World } from './time.ts';

type Options = Partial<RaftNodeOptions>;

/**
 * Runs nodes or hosts on virtual time. Each start creates a new process. Its store is empty, unless the test
 * passes a store or has called `keepStores()`.
 */
export class Deployment {
  readonly world = new World();
  readonly network = new Network(this.world);
  readonly warnings: (RaftWarning & { readonly ip: string })[] = [];
  readonly #running = new Map<string, RaftNode | RaftHost>();
  #stores: Map<string, MemoryStore | MemoryGroupStore> | null = null;
  readonly #options: Options;
  readonly #kind: 'node' | 'group';

  constructor(options: Options, kind: 'node' | 'group' = 'node') {
    this.#options = { ...TIMING, random: smallNumbers(), ...options };
    this.#kind = kind;
  }

  /** Gives each node a store that survives its restarts. */
  keepStores(): this {
    this.#stores = new Map();
    return this;
  }

  store(ip: string): MemoryStore {
    const store =
      this.#stores?.get(ip) ?? (this.#kind === 'node' ? new MemoryStore() : new MemoryGroupStore());
    this.#stores?.set(ip, store);
    return store as MemoryStore;
  }

  /** Stops a node and erases its store. */
  async wipe(ip: string): Promise<void> {
    await this.stop(ip);
    this.#stores?.delete(ip);
  }

  /** Stops a node without a handover. */
  async crash(ip: string): Promise<void> {
    const heal = this.network.treat((from) =>
      from === ip ? { does: 'reject', cause: new Error('crashed') } : null,
    );
    await this.stop(ip);
    heal();
  }

  health(ip: string): Health {
    return this.node(ip).metrics().health;
  }

  /** Starts the given nodes, stopping their previous processes first. */
  async start(ips: readonly string[], overrides: Options = {}): Promise<void> {
    for (const ip of ips) {
      await this.stop(ip);
      const clock = this.world.host();
      const options = {
        store: this.store(ip),
        ...this.#options,
        ip,
        clock,
        transport: new TestTransport(this.network, clock),
        ...overrides,
      };
      const onWarning = (warning: RaftWarning): void => void this.warnings.push({ ...warning, ip });
      const raft =
        this.#kind === 'node'
          ? new RaftNode(options).on('warning', onWarning)
          : new RaftHost(options as never).on('warning', onWarning);
      if (raft instanceof RaftHost) raft.group('jobs');
      this.#running.set(ip, raft);
      await this.settle(raft.start());
    }
  }

  async stop(ip: string): Promise<void> {
    const raft = this.#running.get(ip);
    this.#running.delete(ip);
    if (raft !== undefined) await this.settle(raft.stop());
  }

  node(ip: string): RaftNode {
    return this.#running.get(ip) as RaftNode;
  }

  peer(ip: string): RaftNode | RaftGroup {
    const raft = this.#running.get(ip);
    return raft instanceof RaftHost ? raft.group('jobs') : this.node(ip);
  }

  get leaders(): readonly string[] {
    return [...this.#running.keys()].filter((ip) => this.peer(ip).isLeader());
  }

  /** Waits until every running node knows the leader, and returns the leader's id. */
  async leader(): Promise<string> {
    const isKnown = (ip: string): boolean => this.peer(ip).leader?.ip === this.leaders[0];
    await this.until(() => this.leaders.length === 1 && [...this.#running.keys()].every(isKnown));
    return this.leaders[0] as string;
  }

  messages(ip: string, code: RaftWarning['code']): readonly string[] {
    return this.warnings.filter((each) => each.ip === ip && each.code === code).map(({ message }) => message);
  }

  async until(condition: () => boolean, ms: number = 6 * L): Promise<void> {
    if (!(await this.world.until(condition, ms))) throw new Error(`not within ${ms} ms: ${condition}`);
  }

  /** Advances time until `promise` settles. */
  settle<T>(promise: Promise<T>, ms: number = 6 * L): Promise<T> {
    return this.world.settle(promise, ms);
  }
}
