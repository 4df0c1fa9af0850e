import { getEventListeners } from 'node:events';
import { queryObjects } from 'node:v8';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { C } from '../../support/constants.ts';
import { type Instance, type Kind, Service } from '../../support/schedules/service.ts';
import { dataHeapBytes, disableSourceMaps } from './data-heap.ts';

export type Fault = 'resign' | 'pause' | 'partition';

/** What all three instances hold at one time. */
export interface Usage {
  readonly heapBytes: number;
  /** The number of live objects. Unlike the heap's size, it does not depend on V8's compilers. */
  readonly objects: number;
  readonly timers: number;
  readonly listeners: number;
  /** The size of the lease, the schedules' record and the nodes' stores. */
  readonly storedBytes: number;
}

/** The default history of 16 MiB would still be filling at the end, and look like a leak. */
const REGISTRY = { maxHistorySize: 8_192 };
const RUN_MS = 300;

/**
 * Three instances with a `whileLeader` job and two schedules. Two of them are never restarted, so that their leaks
 * accumulate. The fixture itself keeps only counters.
 */
export class AgingService {
  readonly service: Service;
  completedRuns = 0;
  abandonedCalls = 0;
  #leaderChanges = 0;
  readonly #lease = new MemoryRecord();
  readonly #schedule: Partial<ScheduleOptions>;
  /** Each instance passes one signal to all of its calls, as an application does with its shutdown signal. */
  readonly #shutdownSignals = new Map<string, AbortSignal>();
  /** The latest call of the `whileLeader` job. */
  #job: { readonly instance: Instance; readonly signal: AbortSignal; fail(error: Error): void } | undefined;

  constructor(kind: Kind, leaderTimeoutMs: number, cron: string) {
    disableSourceMaps();
    this.service = new Service(kind, { leaderTimeoutMs, lease: this.#lease, registryLimits: REGISTRY });
    const runLeaseMs = this.service.usesRecord ? 10 * leaderTimeoutMs : undefined;
    this.#schedule = { cron, runLeaseMs, retryDelaysMs: [RUN_MS], timeoutMs: 20 * leaderTimeoutMs };
    for (const instance of this.service.instances) this.#register(instance);
  }

  /** Advances time, and drops what the test kit has recorded. */
  async advance(ms: number): Promise<void> {
    const { world, network, problems, starts } = this.service;
    await world.advance(ms);
    const bug = problems.find(({ code }) => code === 'INTERNAL' || code === 'LISTENER_FAILED');
    if (bug !== undefined) throw new Error(bug.message);
    this.abandonedCalls += problems.filter(({ message }) => message.includes('has abandoned')).length;
    for (const log of [network.sent, network.answered, problems, starts]) log.length = 0;
  }

  /** Applies `fault` to the leader, and returns how long it takes until the job runs on another instance. */
  async changeLeader(fault: Fault): Promise<number> {
    const { world, leaderTimeoutMs, random } = this.service;
    await this.#waitFor('the job to run', () => this.#job?.signal.aborted === false);
    const { leader } = this.service;
    const startedAt = world.now;
    const heal = this.#inject(fault, leader);
    await this.#waitFor(`a new leader after ${fault}`, () => this.#job?.instance !== leader);
    const ms = world.now - startedAt;
    this.#leaderChanges++;
    await heal();
    await this.advance(random.below(leaderTimeoutMs / 4) + (fault === 'resign' ? 10 : leaderTimeoutMs / 2));
    return ms;
  }

  /** Makes the `whileLeader` job throw. That moves leadership only sometimes, so it is not counted as a change. */
  async failJob(): Promise<void> {
    this.#job?.fail(new Error('the job fails'));
    await this.advance(this.service.leaderTimeoutMs);
  }

  /** Replaces the third instance, so that the other two keep meeting new peers. */
  async deploy(): Promise<void> {
    const { service } = this;
    await service.stop(service.instances.find(({ ip }) => ip === C) as Instance);
    this.#register(service.launch(C));
    await this.advance(2 * service.leaderTimeoutMs);
  }

  async usage(): Promise<Usage> {
    const { instances } = this.service;
    return {
      heapBytes: await dataHeapBytes(),
      objects: queryObjects(Object, { format: 'count' }),
      timers: sum(instances.map(({ clock }) => clock.timers)),
      listeners: this.#listeners(),
      storedBytes: await this.#storedBytes(),
    };
  }

  #register(instance: Instance): void {
    const { signal } = new AbortController();
    this.#shutdownSignals.set(instance.ip, signal);
    void instance.raft.whileLeader(
      (context) =>
        new Promise((resolve, fail) => {
          this.#job = { instance, signal: context.signal, fail };
          context.signal.addEventListener('abort', resolve);
        }),
      { signal },
    );
    void instance.add({ ...this.#schedule, signal }, async (context) => {
      await instance.work(RUN_MS, context.signal);
      if (context.attempt === 1) throw new Error('the first attempt fails');
      this.completedRuns++;
    });
    // The first call of each run never ends, and the second ends after it has been abandoned. The third
    // succeeds, so that the warm-up fills the history.
    const hanging = {
      name: 'hanging',
      timeoutMs: RUN_MS / 3,
      maxAttempts: 3,
      maxAbandoned: Infinity,
      signal,
    };
    void instance.add({ ...this.#schedule, ...hanging }, ({ attempt }) =>
      attempt === 1 ? new Promise(() => {}) : attempt === 2 && instance.work(RUN_MS),
    );
  }

  /** Returns a function that ends the fault. */
  #inject(fault: Fault, leader: Instance): () => unknown {
    switch (fault) {
      case 'resign': {
        const resigned = leader.raft.resign();
        return () => this.service.finish<unknown>(resigned);
      }
      case 'pause':
        leader.clock.stall();
        return () => leader.clock.resume();
      case 'partition': {
        const reconnect = this.service.network.isolate(leader.ip);
        leader.isDisconnected = true;
        return () => {
          reconnect();
          leader.isDisconnected = false;
        };
      }
    }
  }

  async #waitFor(subject: string, holds: () => boolean): Promise<void> {
    const { world, leaderTimeoutMs } = this.service;
    if (!(await world.until(holds, 30 * leaderTimeoutMs)))
      throw new Error(`timed out waiting for ${subject}, after ${this.#leaderChanges} leader changes`);
  }

  #listeners(): number {
    const electors = this.service.instances.flatMap((instance) => [instance.process, instance.raft]);
    const emitters = [process, ...new Set(electors)] as readonly Listenable[];
    const signals = [...this.#shutdownSignals.values(), ...(this.#job ? [this.#job.signal] : [])];
    return sum([
      ...emitters.flatMap((emitter) => emitter.eventNames().map((name) => emitter.listenerCount(name))),
      ...signals.map((signal) => getEventListeners(signal, 'abort').length),
    ]);
  }

  async #storedBytes(): Promise<number> {
    const { stores, record } = this.service;
    const stored = await Promise.all([...stores.values()].map((store) => store.open()));
    const text = JSON.stringify(stored, (_, value) => (value instanceof Map ? [...value] : value));
    return Buffer.byteLength([text, record.value, this.#lease.value].join(''));
  }
}

interface Listenable {
  eventNames(): readonly unknown[];
  listenerCount(name: unknown): number;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
