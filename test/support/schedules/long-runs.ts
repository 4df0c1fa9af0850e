import { type RaftGroup, RaftHost } from 'raftbeat/host';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect } from 'vitest';
import { recentOf } from '../../../src/schedule/state/recent.js';
import type { Run, State } from '../../../src/schedule/state/state.js';
import { L } from '../constants.js';
import { fail, hang, START } from './schedule-cluster.js';
import { FAILOVER_MS, type Instance, type Job, type Kind, type Problem, Service } from './service.js';

const LONGEST_JOB_MS = 40_000;
const OPERATIONS = [
  'deploy',
  'deploy',
  'crash',
  'pause',
  'suspend',
  'slowReplies',
  'outage',
  'partition',
  'resign',
  'runNow',
  'reschedule',
  'leave',
] as const;

/** One call of the job. */
interface Call {
  readonly instance: Instance;
  readonly scheduledAtMs: number;
  readonly attempt: number;
  end?: { readonly result: Run['result']; readonly at: number };
}

/** A record that remembers every attempt that it has held. */
class AuditedRecord extends MemoryRecord {
  readonly runs: Run[] = [];
  /** The instance that claimed the latest attempt. */
  claimant: string | undefined;
  onStored = (): void => {};

  override async swap(...args: Parameters<MemoryRecord['swap']>): Promise<boolean> {
    const isStored = await super.swap(...args);
    const [state] = Object.values<State>(JSON.parse(args[1]).schedules);
    if (isStored && state?.run) this.runs.push(state.run);
    if (isStored) this.claimant = recentOf(state).at(-1)?.instance;
    if (isStored) this.onStored();
    return isStored;
  }
}

/**
 * Puts a schedule with `runLeaseMs` through seeded faults that the option promises to withstand: outages and
 * pauses last less than half of it, jobs end before their timeout, and the state is never deleted. The job
 * ignores its signal. A last fault then outlasts the run lease, which must abort the signal in time.
 */
export class LongRuns {
  readonly #record = new AuditedRecord();
  readonly #service: Service;
  readonly #options: Partial<ScheduleOptions> & { readonly runLeaseMs: number };
  readonly #calls: Call[] = [];
  readonly #controllers = new Map<Instance, AbortController>();
  readonly #crashedAt = new Map<Instance, number>();
  /** The instances whose `stop()` or `leave()` has not resolved yet. */
  readonly #departing = new Set<Instance>();
  /** The stored attempts whose instance then crashed or lost its connection. */
  readonly #strandedClaims: Run[] = [];
  readonly #timeline: string[] = [];
  readonly #violations: string[] = [];
  /** The earliest time for another outage or pause. Two in a row would amount to a longer one. */
  #recoveredAt = 0;
  #isFaulty = true;
  #isEndless = false;

  constructor(kind: Kind, seed: number) {
    this.#service = new Service(kind, { seed, usesRecord: true, record: this.#record });
    const { random } = this.#service;
    this.#options = {
      cron: random.pick(['*/20 * * * * *', '30 * * * * *']),
      runLeaseMs: random.pick([10_000, 20_000, 60_000]),
      retryDelaysMs: random.pick([undefined, [3_000], [500, 20_000]]),
      maxAttempts: random.pick([undefined, undefined, 1, 2]),
      timeoutMs: random.pick([undefined, 3 * LONGEST_JOB_MS]),
    };
  }

  async check(): Promise<void> {
    const service = this.#service;
    const { random, world } = service;
    for (const instance of service.instances) this.#register(instance);
    await world.advance(8_000);
    for (let step = 0; step < 10; step++) {
      await world.advance(random.below(random.pick([100, 3_000, 15_000])));
      await this.#operate();
    }
    this.#isFaulty = false;
    const earlier = this.#calls.length;
    const hasRecovered = (): boolean =>
      this.#departing.size === 0 && this.#calls.slice(earlier).some((call) => this.#isStored(call));
    if (!(await world.until(hasRecovered, LONGEST_JOB_MS + this.#options.runLeaseMs + 70_000)))
      this.#violate(this.#departing.size > 0 ? 'stop() or leave() is stuck' : 'the schedule is stuck');
    this.#checkResults(this.#calls.slice(0, earlier));
    this.#checkWarnings();
    if (this.#violations.length === 0) await this.#checkExpiry();
    const report = [this.#violations[0], JSON.stringify(this.#options), ...this.#timeline];
    expect(this.#violations, report.join('\n')).toEqual([]);
  }

  /** Other instances count the run lease from the holder's last stored renewal, so its signal must abort by then. */
  async #checkExpiry(): Promise<void> {
    const service = this.#service;
    const { random, world } = service;
    const { runLeaseMs } = this.#options;
    for (const instance of service.instances) instance.replyMs = () => 1;
    this.#isEndless = true;
    const earlier = service.starts.length;
    await world.until(() => service.starts.length > earlier, 90_000);
    const { instance, signal } = service.starts[earlier] as Service['starts'][number];
    await service.finish<unknown>(instance.raft.resign()).catch(() => {});
    // A call may take a sixth of the run lease.
    const slowMs = random.below(runLeaseMs / 7);
    instance.replyMs = () => 1 + slowMs;
    await world.advance(runLeaseMs / 2);
    let storedAt = Number.NEGATIVE_INFINITY;
    this.#record.onStored = () => {
      storedAt = world.now;
    };
    await world.until(() => storedAt > 0, runLeaseMs);
    this.#record.onStored = () => {};
    await world.advance(random.pick([0, slowMs + 5]));
    const fault = random.pick(['stall', 'suspend', 'partition'] as const);
    this.#log(`${fault} ${instance.ip}, with replies that take ${slowMs} ms`);
    if (fault === 'partition') instance.isDisconnected = true;
    else instance.clock[fault]();
    if (signal.aborted) this.#violate(`the run lease ended early: ${signal.reason}`);
    await world.advance(storedAt + runLeaseMs - world.now);
    instance.clock.resume();
    if (!signal.aborted) this.#violate('the signal outlived the run lease');
  }

  #checkResults(calls: readonly Call[]): void {
    for (const call of calls) {
      const crashedAt = this.#crashedAt.get(call.instance) ?? Infinity;
      const hasSurvived = crashedAt >= (call.end?.at ?? Infinity) + this.#options.runLeaseMs;
      if (hasSurvived && !this.#isStored(call)) this.#violate(`the result of ${nameOf(call)} is lost`);
    }
  }

  #checkWarnings(): void {
    for (const problem of this.#service.problems) {
      const { code, message, at, instance } = problem;
      if (this.#isFalseAlarm(problem)) this.#violate(`${instance.ip} reported ${code} at ${at}: ${message}`);
    }
  }

  /** Only an attempt that has not started may be overdue, and only a crash may interrupt one that has. */
  #isFalseAlarm({ code, message, at }: Problem): boolean {
    const dueMs = Date.parse(message.match(/\S+Z/)?.[0] ?? '');
    const starts = this.#service.starts.filter(({ scheduledAt }) => scheduledAt.getTime() === dueMs);
    if (code === 'SCHEDULE_INTERRUPTED') {
      // No other instance can tell whether the job of a stored attempt was ever called.
      const hasUnusedClaim = this.#strandedClaims.some(
        (run) => run.scheduledAtMs === dueMs && !starts.some(({ attempt }) => attempt === run.attempt),
      );
      return !hasUnusedClaim && !starts.some(({ instance }) => this.#crashedAt.has(instance));
    }
    if (code === 'SCHEDULE_OVERDUE') {
      // A follower learns of a start only at its next successful read.
      const known = starts.findLast((start) => start.at < at - 2 * L);
      if (known === undefined || message.includes('cannot read its state')) return false;
      const isRetryLate = ({ scheduledAtMs, attempt, retryAtMs }: Run): boolean =>
        scheduledAtMs === dueMs &&
        attempt === known.attempt &&
        (retryAtMs ?? Infinity) + FAILOVER_MS <= START + at;
      return !this.#record.runs.some(isRetryLate);
    }
    return /SLOW_JOB|JOB_NOT_|SCHEDULE_CONFLICT|INTERNAL/.test(code);
  }

  #strandClaimOf({ ip }: Instance): void {
    const run = this.#record.runs.at(-1);
    if (run?.result === 'running' && this.#record.claimant === ip) this.#strandedClaims.push(run);
  }

  #isStored({ scheduledAtMs, attempt, end }: Call): boolean {
    return this.#record.runs.some(
      (run) => run.scheduledAtMs === scheduledAtMs && run.attempt === attempt && run.result === end?.result,
    );
  }

  get #running(): Call | undefined {
    return this.#calls.find(({ end, instance }) => end === undefined && !this.#crashedAt.has(instance));
  }

  #register(instance: Instance): void {
    const controller = new AbortController();
    this.#controllers.get(instance)?.abort();
    this.#controllers.set(instance, controller);
    void instance.add({ ...this.#options, signal: controller.signal }, this.#job);
  }

  readonly #job: Job = async ({ scheduledAt, attempt, signal }, instance) => {
    const { random, world } = this.#service;
    if (this.#isEndless) return hang();
    const call: Call = { instance, scheduledAtMs: scheduledAt.getTime(), attempt };
    this.#log(`${nameOf(call)} starts`);
    if (this.#running !== undefined) this.#violate(`${nameOf(call)} overlaps with ${nameOf(this.#running)}`);
    this.#calls.push(call);
    await instance.work(this.#isFaulty ? random.below(LONGEST_JOB_MS) : 100);
    if (signal.aborted) this.#violate(`${nameOf(call)} was aborted: ${signal.reason}`);
    call.end = { result: random.chance(0.25) ? 'failed' : 'succeeded', at: world.now };
    this.#log(`${nameOf(call)} ${call.end.result}`);
    if (call.end.result === 'failed') await fail();
  };

  async #operate(): Promise<void> {
    const service = this.#service;
    const { random, world } = service;
    const operation = random.pick(OPERATIONS);
    if (['pause', 'suspend', 'outage', 'partition'].includes(operation))
      await world.advance(Math.max(0, this.#recoveredAt - world.now));
    const target =
      random.pick([this.#running?.instance, this.#running?.instance, service.leader, undefined]) ??
      (service.instances[random.below(service.instances.length)] as Instance);
    this.#log(`${operation} ${target.ip}`);
    if (operation === 'pause') return this.#pause(target, 'stall');
    if (operation === 'suspend') return this.#pause(target, 'suspend');
    if (operation === 'slowReplies') {
      target.replyMs = () => 1 + random.below(L / 4);
      return;
    }
    if (operation === 'outage') return this.#disconnect([...service.instances]);
    if (operation === 'partition') return this.#disconnect([target]).then(service.network.isolate(target.ip));
    if (operation === 'crash') {
      this.#crashedAt.set(target, world.now);
      this.#strandClaimOf(target);
      return this.#replace(target);
    }
    if (this.#departing.has(target)) return;
    // Either call may be rejected, for example on a follower or while another manual run is waiting.
    if (operation === 'resign') target.raft.resign().catch(() => {});
    else if (operation === 'runNow') target.control.runNow().catch(() => {});
    else if (operation === 'reschedule') this.#register(target);
    else if (operation === 'leave' && target.process instanceof RaftHost)
      void this.#leave(target, target.process);
    else void this.#deploy(target);
  }

  async #deploy(instance: Instance): Promise<void> {
    this.#departing.add(instance);
    await instance.process.stop();
    this.#log(`${instance.ip} has stopped`);
    if (!this.#crashedAt.has(instance)) this.#replace(instance);
  }

  async #leave(instance: Instance, host: RaftHost): Promise<void> {
    this.#departing.add(instance);
    await (instance.raft as RaftGroup).leave();
    this.#log(`${instance.ip} has left`);
    await instance.work(L);
    this.#departing.delete(instance);
    instance.raft = host.group('jobs');
    this.#register(instance);
  }

  #replace(instance: Instance): void {
    this.#departing.delete(instance);
    this.#service.kill(instance);
    this.#register(this.#service.launch(instance.ip));
  }

  async #pause({ clock }: Instance, how: 'stall' | 'suspend'): Promise<void> {
    clock[how]();
    await this.#waitOutFault();
    clock.resume();
  }

  async #disconnect(instances: readonly Instance[]): Promise<void> {
    for (const instance of instances) {
      instance.isDisconnected = true;
      this.#strandClaimOf(instance);
    }
    await this.#waitOutFault();
    for (const instance of instances) instance.isDisconnected = false;
  }

  async #waitOutFault(): Promise<void> {
    const { random, world } = this.#service;
    await world.advance(random.below(this.#options.runLeaseMs / 2));
    this.#recoveredAt = world.now + 5_000;
    this.#log('the fault ends');
  }

  #violate(text: string): void {
    this.#violations.push(text);
    this.#log(text);
  }

  #log(text: string): void {
    this.#timeline.push(`${this.#service.world.now} ms: ${text}`);
  }
}

function nameOf({ attempt, scheduledAtMs, instance }: Call): string {
  return `attempt ${attempt} for ${scheduledAtMs - START} on ${instance.ip}`;
}
