import type { RaftNode } from 'raftbeat';
import { cancelRun, type ScheduleOptions } from 'raftbeat/schedule';
import { expect } from 'vitest';
import { L } from '../constants.ts';
import { type AimedOutages, expectOneErrorPerResult } from './outages.ts';
import { fail, START } from './schedule-cluster.ts';
import { DELIVERY_MS, type Instance, type Job, type Kind, Service } from './service.ts';

const FAULTS = ['none', 'crash', 'deploy', 'resign', 'outage', 'runNow'] as const;
const RUN_LEASE_MS = 10_000;

interface Call {
  readonly instance: Instance;
  readonly ms: number;
  readonly signal: AbortSignal;
  hasEnded: boolean;
}

/**
 * Mixes cancels with seeded crashes, handovers and outages. A cancel must reach its job, prevent every retry, and
 * affect no other run. With a run lease, it must also cause no overlap, and lose no success.
 */
export class Cancels {
  readonly #service: Service;
  readonly #options: Partial<ScheduleOptions>;
  readonly #calls: Call[] = [];
  /** The times of all cancels that may have been stored. */
  readonly #sent = new Set<number>();
  /** For each confirmed cancel, the number of the last attempt that had been claimed. */
  readonly #confirmed = new Map<number, number>();
  readonly #returned: Call[] = [];
  readonly #storedSuccesses = new Set<number>();
  readonly #crashed = new Set<Instance>();
  readonly #stopping = new Set<Instance>();
  readonly #violations: string[] = [];
  #outages: AimedOutages | undefined;
  #isFaulty = true;

  constructor(kind: Kind, seed: number) {
    const usesRecord = kind !== 'nodes' || seed % 2 === 0;
    this.#service = new Service(kind, { seed, usesRecord });
    const { random, record } = this.#service;
    this.#options = {
      runLeaseMs: (usesRecord ? random.chance(0.6) : seed % 4 === 3) ? RUN_LEASE_MS : 0,
      retryDelaysMs: random.pick([undefined, [3_000, 3_000]]),
    };
    const swap = record.swap.bind(record);
    record.swap = async (...args) => {
      const isStored = await swap(...args);
      if (isStored) this.#onStored({ value: Object.values(JSON.parse(args[1]).schedules)[0] });
      return isStored;
    };
  }

  readonly #onStored = (datum: { readonly value: unknown } | null): void => {
    const { run } = Object(datum?.value);
    if (run?.result === 'succeeded') this.#storedSuccesses.add(run.scheduledAtMs);
  };

  async check(outages?: AimedOutages): Promise<void> {
    this.#outages = outages;
    const service = this.#service.add(this.#options, this.#job);
    const { random, world } = service;
    // By chance, ten cancels in a row can come too late or during an outage.
    for (let step = 0; step < (this.#confirmed.size > 0 ? 10 : 40); step++) {
      await this.#nextCall();
      await world.advance(random.below(random.pick([10, 2_000])));
      const canceled = this.#cancelAfter(random.below(random.pick([10, 3_000])));
      await world.advance(random.below(random.pick([10, 1_000])));
      await this.#disturb();
      await service.finish(canceled);
      // An instance learns of a cancel from its next read, which the outage may still be holding.
      await world.until(() => !this.#running.some(({ instance }) => instance.hasHeldCall), 2 * DELIVERY_MS);
      await world.advance(2 * L);
      for (const { ms, signal } of this.#running)
        if (this.#confirmed.has(ms) && !signal.aborted) this.#violate(ms, 'has not been aborted');
    }
    this.#isFaulty = false;
    await this.#nextCall();
    await world.advance(5_000);
    this.#checkCalls();
    expect(this.#violations, `${JSON.stringify(this.#options)} ${this.#violations.join('; ')}`).toEqual([]);
    expect(this.#confirmed.size, 'confirmed cancels').toBeGreaterThan(0);
    expectOneErrorPerResult(service);
  }

  #checkCalls(): void {
    for (const { scheduledAt, attempt, signal } of this.#service.starts) {
      const ms = scheduledAt.getTime();
      if (attempt > (this.#confirmed.get(ms) ?? Infinity)) this.#violate(ms, 'was retried after its cancel');
      if (signal.reason?.code === 'ABORTED' && !this.#sent.has(ms))
        this.#violate(ms, 'was canceled by mistake');
    }
    if (this.#options.runLeaseMs === 0) return;
    for (const { instance, ms } of this.#returned)
      if (!this.#crashed.has(instance) && !this.#storedSuccesses.has(ms))
        this.#violate(ms, 'lost its success');
  }

  async #nextCall(): Promise<void> {
    const count = this.#calls.length;
    expect(
      await this.#service.world.until(() => this.#calls.length > count, 60_000),
      'the schedule goes on',
    ).toBe(true);
  }

  get #running(): readonly Call[] {
    return this.#calls.filter(
      ({ hasEnded, instance }) => !hasEnded && this.#service.instances.includes(instance),
    );
  }

  readonly #job: Job = async ({ scheduledAt, signal }, instance) => {
    const { random, usesRecord, instances } = this.#service;
    if (!usesRecord)
      for (const { raft } of instances)
        (raft as RaftNode).listen('raftbeat/schedules/report', this.#onStored);
    const call = { instance, ms: scheduledAt.getTime(), signal, hasEnded: false };
    if (this.#options.runLeaseMs !== 0 && this.#running.length > 0) this.#violate(call.ms, 'overlaps');
    this.#calls.push(call);
    try {
      if (!this.#isFaulty) return;
      await instance.work(
        random.below(random.pick([2_000, 25_000])),
        random.chance(0.5) ? signal : undefined,
      );
      if (random.chance(0.5)) await fail();
      this.#returned.push(call);
    } finally {
      call.hasEnded = true;
    }
  };

  /** Cancels the latest run, or sometimes a stale one. The wait is limited, because the sender may crash. */
  async #cancelAfter(delayMs: number): Promise<void> {
    const service = this.#service;
    const { random, world } = service;
    const { ms } = (this.#calls.at(random.chance(0.8) ? -1 : -2) ?? this.#calls[0]) as Call;
    const clock = world.host();
    const sleep = (forMs: number) => new Promise<void>((wake) => clock.setTimer(wake, forMs));
    await sleep(delayMs);
    const sender = service.instances[random.below(3)] as Instance;
    const confirm = (): void => {
      const { lastRun } = sender.status ?? {};
      const started = this.#service.starts.findLast(({ scheduledAt }) => scheduledAt.getTime() === ms);
      const claimed = lastRun?.scheduledAtMs === ms ? lastRun.attempt : 0;
      if (!this.#confirmed.has(ms)) this.#confirmed.set(ms, Math.max(claimed, started?.attempt ?? 0));
    };
    this.#sent.add(ms);
    await Promise.race([
      cancelRun(sender.raft, 'report', new Date(ms)).then(confirm, () => {}),
      sleep(10_000),
    ]);
  }

  async #disturb(): Promise<void> {
    const service = this.#service;
    const { random } = service;
    const target = (random.chance(0.7) && this.#running[0]?.instance) || service.leader;
    const fault = random.pick(FAULTS);
    if (fault === 'outage') return this.#outage();
    if (target === undefined) return;
    if (fault === 'crash') {
      this.#crashed.add(target);
      return this.#replace(target);
    }
    if (this.#stopping.has(target)) return;
    if (fault === 'resign') target.raft.resign().catch(() => {});
    else if (fault === 'runNow') target.control.runNow().catch(() => {});
    else if (fault === 'deploy') {
      this.#stopping.add(target);
      void target.process.stop().then(() => this.#crashed.has(target) || this.#replace(target));
    }
  }

  async #outage(): Promise<void> {
    const service = this.#service;
    if (this.#outages?.choose(service))
      await service.world.advance(this.#outages.untilDueMs(service, 10_000));
    const heal = this.#outages?.beginOneWay(service) ?? service.beginOutage(service.instances);
    await service.world.advance(service.random.below(RUN_LEASE_MS / 2));
    heal();
  }

  #replace(instance: Instance): void {
    this.#service.kill(instance);
    void this.#service.launch(instance.ip).add(this.#options, this.#job);
  }

  #violate(ms: number, text: string): void {
    this.#violations.push(`at ${this.#service.world.now} ms, the run for ${ms - START} ms ${text}`);
  }
}
