import { type Elector, MemoryGroupStore, MemoryStore, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica, type SharedRecord } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C, L } from '../constants.ts';
import { namesOf } from './host-cluster.ts';
import { Network, TestTransport } from './network.ts';
import { type VirtualProcess, World } from './time.ts';

/** The address of the replicas' record, so that the network's rules apply to it too. */
const RECORD = 'record:1';

const IPS = [A, B, C, 'd:1', 'e:1'];

export const PREFERS_A = [2, 1, 1];

export interface WorkloadOptions {
  readonly kind: 'hosts' | 'nodes' | 'replicas';
  /** The number of groups on hosts. @default 12 */
  readonly groups?: number;
  /** The priorities of up to five members, starting with `A`. @default [1, 1, 1] */
  readonly priorities?: readonly number[];
  /** How long a job takes to end after its signal is aborted. */
  readonly jobEndMs?: number;
}

interface Member {
  readonly clock: VirtualProcess;
  readonly raft: RaftHost | RaftNode | Replica;
  /** The names of the jobs that are running here. */
  readonly jobs: Set<string>;
}

/** Members on virtual time with the default timing. Hosts have a job in each group, and the others have one. */
export class Workload {
  readonly world = new World();
  readonly network = new Network(this.world);
  readonly random: SimRandom;
  readonly names: readonly string[];
  readonly ips: readonly string[];
  /** The members with the highest priority. */
  readonly preferred: readonly string[];
  /** How often a job has started. */
  starts = 0;
  /** How long each member's saves take. */
  readonly saveMs = new Map<string, number>();
  readonly #options: WorkloadOptions;
  readonly #members = new Map<string, Member>();
  readonly #stores = new Map<string, MemoryStore | MemoryGroupStore>();
  readonly #outside = this.world.host();

  constructor(options: WorkloadOptions, seed = 1) {
    const { priorities = [1, 1, 1] } = options;
    this.#options = options;
    this.ips = IPS.slice(0, priorities.length);
    this.preferred = this.ips.filter((_, at) => priorities[at] === Math.max(...priorities));
    this.random = new SimRandom(seed, 'workload');
    this.names = namesOf(options.kind === 'hosts' ? (options.groups ?? 12) : 1);
    const record = new MemoryRecord();
    const call = { signal: new AbortController().signal };
    this.network.attach(RECORD, this.#outside, (async ({ swap }: { swap?: [string | null, string] }) => ({
      result: await (swap ? record.swap(...swap, call) : record.read(call)),
    })) as never);
  }

  /** How many jobs run on each member. */
  get shares(): number[] {
    return this.ips.map((ip) => this.shareOf(ip));
  }

  shareOf(ip: string): number {
    return this.#members.get(ip)?.jobs.size ?? 0;
  }

  /** Whether every job runs, and hosts lead their configured shares. */
  get isBalanced(): boolean {
    const { preferred, names } = this;
    if (this.#running < names.length) return false;
    if (this.#options.kind !== 'hosts') return true;
    const shares = preferred.map((ip) => this.shareOf(ip));
    const total = shares.reduce((sum, share) => sum + share);
    return total === names.length && Math.max(...shares) - Math.min(...shares) <= 1;
  }

  get #running(): number {
    return new Set([...this.#members.values()].flatMap(({ jobs }) => [...jobs])).size;
  }

  /** Starts all members, and waits until they are at rest. */
  async form(): Promise<this> {
    for (const ip of this.ips) this.start(ip);
    await this.until(() => this.isBalanced, 30 * L);
    await this.world.advance(this.random.between(3 * L, 4 * L));
    return this;
  }

  /** Starts a new process on the member's store. A host opens the groups `names`. */
  start(ip: string, names = this.names): void {
    const clock = this.world.host();
    const raft = this.#create(ip, clock);
    this.#members.set(ip, { clock, raft, jobs: new Set() });
    (raft as RaftNode).on('warning', () => {});
    void raft.start().catch(() => {});
    this.open(ip, names);
  }

  open(ip: string, names: readonly string[]): void {
    const { raft, jobs, clock } = this.#members.get(ip)!;
    for (const name of names) {
      const elector: Elector = raft instanceof RaftHost ? raft.group(name) : raft;
      const job = async ({ signal }: { signal: AbortSignal }) => {
        this.starts++;
        jobs.add(name);
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        jobs.delete(name);
        if (this.#options.jobEndMs) await sleep(clock, this.#options.jobEndMs);
      };
      void elector.whileLeader(job).catch(() => {});
    }
  }

  host(ip: string): RaftHost {
    return this.#members.get(ip)!.raft as RaftHost;
  }

  isUp(ip: string): boolean {
    return this.#members.has(ip);
  }

  /** Blocks the member's event loop. Returns a function that resumes it. */
  stall(ip: string): () => void {
    const { clock } = this.#members.get(ip)!;
    clock.stall();
    return () => clock.resume();
  }

  crash(ip: string): void {
    const { clock } = this.#members.get(ip)!;
    clock.stall();
    this.world.hosts.splice(this.world.hosts.indexOf(clock), 1);
    this.network.detach(ip);
    this.#members.delete(ip);
  }

  async stop(ip: string): Promise<void> {
    await this.world.settle(this.#members.get(ip)!.raft.stop(), 30 * L);
    this.crash(ip);
  }

  /** Calls `run` after `ms`, whatever happens to the members. Returns a function that cancels the call. */
  after(ms: number, run: () => void): () => void {
    return this.#outside.setTimer(run, ms);
  }

  /** Advances time until `holds` returns true, and returns the elapsed time. */
  async until(holds: () => boolean, ms: number): Promise<number> {
    const start = this.world.now;
    if (!(await this.world.until(holds, ms))) throw new Error(`not within ${ms} ms; shares: ${this.shares}`);
    return this.world.now - start;
  }

  /** Advances time by `ms`. Returns the percentage of time without a running job, and the restarts per job. */
  async measure(ms: number): Promise<{ lostPercent: number; restartsPerJob: number }> {
    const { starts, names } = this;
    const stepMs = L / 10;
    let lostMs = 0;
    for (let passed = 0; passed < ms; passed += stepMs) {
      await this.world.advance(stepMs);
      lostMs += stepMs * (1 - this.#running / names.length);
    }
    return { lostPercent: (100 * lostMs) / ms, restartsPerJob: (this.starts - starts) / names.length };
  }

  #create(ip: string, clock: VirtualProcess): Member['raft'] {
    const { kind, priorities } = this.#options;
    const shared = { clock, random: () => this.random.next(), leaderTimeoutMs: L, handoverMs: 25 * L };
    if (kind === 'replicas') return new Replica({ ...shared, label: ip, record: this.#record(ip, clock) });
    const members = this.ips.map((member, at) => ({ ip: member, priority: priorities?.[at] ?? 1 }));
    const transport = new TestTransport(this.network, clock);
    const options = { ...shared, ip, members, transport, store: this.#store(ip, clock) };
    return kind === 'hosts' ? new RaftHost(options as never) : new RaftNode(options as never);
  }

  #store(ip: string, clock: VirtualProcess) {
    const kept =
      this.#stores.get(ip) ?? (this.#options.kind === 'hosts' ? new MemoryGroupStore() : new MemoryStore());
    this.#stores.set(ip, kept);
    const save = async (state: never) => {
      await this.#waitForDisk(ip, clock);
      await kept.save(state);
    };
    return { durable: false, open: () => kept.open(), save, close: async () => {} };
  }

  #record(ip: string, clock: VirtualProcess): SharedRecord {
    const call = async (request: object, signal: AbortSignal) =>
      ((await this.network.request(ip, clock, RECORD, request as never, signal)) as { result: never }).result;
    return {
      read: ({ signal }) => call({}, signal),
      swap: async (expected, next, { signal }) => {
        await this.#waitForDisk(ip, clock);
        return call({ swap: [expected, next] }, signal);
      },
    };
  }

  async #waitForDisk(ip: string, clock: VirtualProcess): Promise<void> {
    const ms = this.saveMs.get(ip);
    if (ms !== undefined) await sleep(clock, ms);
  }
}

function sleep(clock: VirtualProcess, ms: number): Promise<void> {
  return new Promise((resolve) => clock.setTimer(resolve, ms));
}
