import {
  type JobFault,
  type Logger,
  type Member,
  MemoryStore,
  RaftNode,
  type ScheduleAttempt,
  type ScheduleStatus,
} from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { type RecordCallOptions, Replica, type SharedRecord } from 'raftbeat/replicas';
import {
  controlSchedule,
  type ScheduleContext,
  type ScheduleOptions,
  type ScheduleTarget,
  schedule,
} from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect } from 'vitest';
import type { RegistryLimits } from '../../../src/core/registry/limits.ts';
import { MemoryGroupStore } from '../../../src/host/group-store.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C, L, TIMING } from '../constants.ts';
import { Network, TestTransport } from '../virtual/network.ts';
import { type VirtualProcess, World } from '../virtual/time.ts';
import { attemptsOn, START } from './schedule-cluster.ts';

export const KINDS = ['nodes', 'groups', 'replicas'] as const;
export type Kind = (typeof KINDS)[number];

export const HANDOVER_MS = L;
/** A schedule assumes that a failover delays a run by at most this long. */
export const FAILOVER_MS = HANDOVER_MS + 4 * L;

export const DEFAULT_RUN_LEASE_MS = 60_000;

/** A request that an outage has held arrives within this time after the outage. */
export const DELIVERY_MS = 2_000;

export type Job = (context: ScheduleContext, instance: Instance) => unknown;

export interface Problem {
  readonly code: string;
  readonly message: string;
  readonly at: number;
  readonly instance: Instance;
}

/** One process of a service. */
export class Instance {
  readonly ip: string;
  readonly clock: VirtualProcess;
  readonly process: RaftNode | RaftHost | Replica;
  raft: ScheduleTarget;
  /** While true, this instance can reach neither the schedules' record nor a replica's lease. */
  isDisconnected = false;
  /** While true, this instance's requests reach those records, but their replies do not come back. */
  losesReplies = false;
  /** The answer of a replica's `mayLead`, if the service has `usesMayLead`. */
  mayLead = true;
  /** Returns how long the next reply from the schedules' record takes. */
  replyMs = (): number => 1;
  /**
   * The `SharedRecord` that stores the state of this instance's schedules, or undefined if they use the
   * registry.
   */
  readonly record: SharedRecord | undefined;
  /** When this instance got a reason to store a result: a call of the job ended, or it was elected. */
  readonly storeReasonsAt: number[] = [];
  readonly #service: Service;
  /** The signals of the calls whose request or reply an outage is holding. */
  readonly #heldCalls = new Set<AbortSignal>();

  constructor(service: Service, ip: string) {
    this.#service = service;
    this.ip = ip;
    this.clock = service.world.host();
    this.process = this.#create();
    this.raft = this.process instanceof RaftHost ? this.process.group('jobs') : this.process;
    this.record = service.usesRecord
      ? this.#connect(
          service.record,
          () => service.isRecordDown,
          () => this.replyMs(),
        )
      : undefined;
    for (const name of ['warning', 'error'] as const)
      (this.process as RaftNode).on(name, ({ code, message }) => {
        service.problems.push({ code, message, at: service.world.now, instance: this });
      });
  }

  get faults(): readonly JobFault[] {
    return this.process.metrics().health.jobFaults;
  }

  /** Whether an outage holds a call to a record that has not timed out yet. */
  get hasHeldCall(): boolean {
    return [...this.#heldCalls].some((signal) => !signal.aborted);
  }

  get status(): ScheduleStatus {
    return this.process.metrics().schedules?.[0] as ScheduleStatus;
  }

  /** The history of the first schedule, as the dashboard gets it. */
  get attempts(): readonly ScheduleAttempt[] {
    return attemptsOn(this.raft);
  }

  get control() {
    return controlSchedule(this.raft, 'report');
  }

  /** Registers a schedule. By default, it is named `report` and runs every ten seconds. */
  add(options: Partial<ScheduleOptions> = {}, job?: Job): Promise<void> {
    const all = { name: 'report', cron: '*/10 * * * * *', record: this.record, ...options };
    const service = this.#service;
    const { raft } = this;
    const noteReason = (): void => void this.storeReasonsAt.push(service.world.now);
    (raft as RaftNode).on('makeLeader', () => raft.isLeader() && noteReason());
    return schedule(raft, all, (context) => {
      service.starts.push({ ...context, instance: this, at: service.world.now });
      const call = job?.(context, this);
      void Promise.allSettled([call]).then(() => {
        noteReason();
        service.onCallEnded(this);
      });
      return call;
    });
  }

  /** Simulates a job that takes `ms`. It rejects as soon as `signal` is aborted. */
  work(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      this.clock.setTimer(resolve, ms);
      signal?.addEventListener('abort', () => reject(signal.reason));
    });
  }

  #create(): Instance['process'] {
    const { kind, network, lease, random, stores, handoverMs, leaderTimeoutMs, logger } = this.#service;
    const { ip, clock } = this;
    const shared = { clock, random: () => random.next(), leaderTimeoutMs, handoverMs, logger };
    const mayLead = this.#service.usesMayLead ? () => this.mayLead : undefined;
    if (kind === 'replicas') {
      // Replicas have no priority above 1.
      const priority = this.#service.members.find((member) => member.ip === ip)?.priority === 0 ? 0 : 1;
      const record = this.#connect(lease, () => false);
      return new Replica({ ...shared, mayLead, priority, label: ip, record });
    }
    const store = stores.get(ip) ?? (kind === 'nodes' ? new MemoryStore() : new MemoryGroupStore());
    stores.set(ip, store);
    const options = {
      ...TIMING,
      ...shared,
      heartbeatMs: leaderTimeoutMs / 4,
      ip,
      members: this.#service.members,
      transport: new TestTransport(network, clock),
      store,
    };
    const { usesRecord, registryLimits } = this.#service;
    return kind === 'nodes'
      ? new RaftNode({ ...options, registry: !usesRecord && (registryLimits ?? true) } as never)
      : new RaftHost(options as never);
  }

  /**
   * Wraps `record` in a simulated connection. A request takes a millisecond, and so does its reply by default. During
   * an outage both fail, or wait if the service `holdsRequests`.
   */
  #connect(record: SharedRecord, isDown: () => boolean, replyMs = (): number => 1): SharedRecord {
    const cutsRequests = (): boolean => isDown() || this.isDisconnected;
    const cutsReplies = (): boolean => cutsRequests() || this.losesReplies;
    const call = async <T>(options: RecordCallOptions, apply: (sent: RecordCallOptions) => Promise<T>) => {
      const travel = async (ms: number, isCut: () => boolean): Promise<boolean> => {
        await this.work(ms);
        if (!isCut()) return false;
        if (!this.#service.holdsRequests) throw new Error('ECONNREFUSED');
        this.#heldCalls.add(options.signal);
        await this.#service.holdWhile(isCut);
        this.#heldCalls.delete(options.signal);
        return true;
      };
      // A request that is waiting in a driver's queue or a TCP buffer cannot be aborted.
      const result = await travel(1, cutsRequests).then((wasHeld) =>
        apply(wasHeld ? { signal: new AbortController().signal } : options),
      );
      // A process that is paused or dead must not see the reply.
      if (await travel(replyMs(), cutsReplies)) await this.work(0);
      return result;
    };
    return {
      read: (options) => call(options, (sent) => record.read(sent)),
      swap: (expected, next, options) => {
        this.#service.onSwapSent(next, this);
        return call(options, (sent) => record.swap(expected, next, sent));
      },
    };
  }
}

/**
 * A service on virtual time, of three instances by default. Nodes keep schedule state in the registry, unless
 * `usesRecord` is set. Groups and replicas keep it in a `SharedRecord`.
 */
export class Service {
  readonly kind: Kind;
  readonly usesRecord: boolean;
  readonly usesMayLead: boolean;
  readonly members: readonly Member[];
  readonly world: World;
  readonly network: Network;
  readonly random: SimRandom;
  readonly lease: SharedRecord;
  readonly record: MemoryRecord;
  readonly stores = new Map<string, MemoryStore | MemoryGroupStore>();
  readonly problems: Problem[] = [];
  readonly starts: (ScheduleContext & { readonly instance: Instance; readonly at: number })[] = [];
  instances: Instance[] = [];
  isRecordDown = false;
  /** Whether an outage holds requests and replies, and delivers them afterwards in any order, instead of failing them. */
  holdsRequests = false;
  /** Returns how long after an outage a held request or reply arrives. */
  deliveryMs: () => number;
  onSwapSent = (_next: string, _sender: Instance): void => {};
  onCallEnded = (_instance: Instance): void => {};
  readonly handoverMs: number;
  readonly leaderTimeoutMs: number;
  readonly logger: Logger | undefined;
  readonly registryLimits: Partial<RegistryLimits> | undefined;
  /** The clock of held requests, which arrive even if their sender has died. */
  #wire: VirtualProcess | undefined;

  constructor(
    kind: Kind,
    {
      seed = 1,
      usesRecord = kind !== 'nodes',
      usesMayLead = false,
      members = [{ ip: A }, { ip: B }, { ip: C }] as readonly Member[],
      world = new World(),
      record = new MemoryRecord(),
      lease = new MemoryRecord() as SharedRecord,
      handoverMs = HANDOVER_MS,
      leaderTimeoutMs = L,
      logger = undefined as Logger | undefined,
      registryLimits = undefined as Partial<RegistryLimits> | undefined,
    } = {},
  ) {
    this.handoverMs = handoverMs;
    this.leaderTimeoutMs = leaderTimeoutMs;
    this.logger = logger;
    this.registryLimits = registryLimits;
    this.kind = kind;
    this.usesRecord = usesRecord;
    this.usesMayLead = usesMayLead;
    this.members = members;
    this.world = world;
    this.record = record;
    this.lease = lease;
    this.network = new Network(world);
    this.random = new SimRandom(seed, 'service');
    const deliveries = new SimRandom(seed, 'deliveries');
    this.deliveryMs = () => deliveries.below(DELIVERY_MS);
    for (const { ip } of members) this.launch(ip);
  }

  get leader(): Instance {
    return this.instances.find(({ raft }) => raft.isLeader()) as Instance;
  }

  get followers(): [Instance, Instance] {
    return this.instances.filter(({ raft }) => !raft.isLeader()) as [Instance, Instance];
  }

  /** The scheduled time of each attempt that has started, in seconds since `START`. */
  get ticks(): number[] {
    return this.starts.map(({ scheduledAt }) => (scheduledAt.getTime() - START) / 1_000);
  }

  /** The codes of the events about jobs and schedules. */
  get codes(): string[] {
    return this.problems.map(({ code }) => code).filter((code) => /JOB|SCHEDULE/.test(code));
  }

  /** The errors that say that an instance has given up storing a result. */
  get unrecorded(): Problem[] {
    return this.problems.filter(({ message }) => message.includes('could not record its last attempt'));
  }

  /** Whether the registry or the `MemoryRecord` holds the state of the `report` schedule. */
  get hasState(): boolean {
    if (this.usesRecord) return this.record.value?.includes('report') === true;
    return Boolean((this.leader?.raft as RaftNode | undefined)?.getDatum('raftbeat/schedules/report'));
  }

  messages(code: string): string[] {
    return this.problems.filter((problem) => problem.code === code).map(({ message }) => message);
  }

  launch(ip: string): Instance {
    const instance = new Instance(this, ip);
    this.instances.push(instance);
    void instance.process.start();
    return instance;
  }

  add(options?: Partial<ScheduleOptions>, job?: Job, instances: readonly Instance[] = this.instances): this {
    for (const instance of instances) void instance.add(options, job);
    return this;
  }

  /** Shuts down gracefully, and ends the process even if its job is still running. */
  async stop(instance: Instance): Promise<void> {
    await this.finish(instance.process.stop());
    this.kill(instance);
  }

  kill(instance: Instance): void {
    instance.clock.stall();
    this.network.detach(instance.ip);
    this.instances = this.instances.filter((other) => other !== instance);
    this.world.hosts.splice(this.world.hosts.indexOf(instance.clock), 1);
  }

  /** Makes the record unreachable, and partitions `isolated` from their peers. Returns a function that ends the outage. */
  beginOutage(isolated: readonly Instance[]): () => void {
    const heals = isolated.map(({ ip }) => this.network.isolate(ip));
    this.isRecordDown = true;
    return () => {
      this.isRecordDown = false;
      for (const heal of heals) heal();
    };
  }

  /**
   * Drops the replies to the requests of `instance`, which still receives those of its peers. Returns a function that
   * ends the fault.
   */
  dropRepliesTo(instance: Instance): () => void {
    const heal = this.network.treat((from) => (from === instance.ip ? { does: 'loseReply' } : null));
    instance.losesReplies = true;
    return () => {
      instance.losesReplies = false;
      heal();
    };
  }

  /**
   * Removes the state of the `report` schedule directly from the registry or record, without using
   * `deleteState`.
   */
  async eraseState(): Promise<void> {
    if (this.usesRecord) this.record.value = null;
    else await this.finish((this.leader.raft as RaftNode).remove('raftbeat/schedules/report'));
  }

  /** Resolves when a request or reply that an outage has held arrives. */
  async holdWhile(isCut: () => boolean): Promise<void> {
    this.#wire ??= this.world.host();
    const wire = this.#wire;
    const sleep = (ms: number) => new Promise<void>((wake) => wire.setTimer(wake, ms));
    while (isCut()) await sleep(100);
    await sleep(this.deliveryMs());
  }

  runTo(seconds: number): Promise<void> {
    return this.world.advance(seconds * 1_000 - this.world.now);
  }

  /** Advances time until `promise` settles. It calls `onStep` after each step. */
  async finish<T>(promise: Promise<T>, onStep = (): void => {}): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    const step = (): boolean => {
      onStep();
      return isSettled;
    };
    if (!(await this.world.until(step, 30 * this.leaderTimeoutMs)))
      throw new Error('the call did not settle');
    return promise;
  }
}

/** Creates a service, and advances virtual time by five seconds so that the service has a leader. */
export async function elected(kind: Kind, options = {}): Promise<Service> {
  const service = new Service(kind, options);
  await service.runTo(5);
  return service;
}

/** This schedule is due at 40, 100 and 160 seconds of virtual time. */
export const EVERY_MINUTE = { cron: '* * * * *' };

/**
 * Matches the `jobFaults` of a health report if they consist of one problem with the `report` schedule, whose
 * message contains `text`.
 */
export const fault = (state: string, text: string) => [
  { state, schedule: expect.stringContaining('report'), message: expect.stringContaining(text) },
];
