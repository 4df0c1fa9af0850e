import type { RaftNode } from 'raftbeat';
import { type RaftGroup, RaftHost } from 'raftbeat/host';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect } from 'vitest';
import type { Run, State } from '../../../src/schedule/state/state.ts';
import { L } from '../constants.ts';
import { type AimedOutages, expectOneErrorPerResult } from './outages.ts';
import { fail, hang, START } from './schedule-cluster.ts';
import {
  DEFAULT_RUN_LEASE_MS,
  DELIVERY_MS,
  FAILOVER_MS,
  type Instance,
  type Job,
  type Kind,
  type Problem,
  Service,
} from './service.ts';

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
  onStored = (): void => {};

  override async swap(...args: Parameters<MemoryRecord['swap']>): Promise<boolean> {
    const isStored = await super.swap(...args);
    const [state] = Object.values<State>(JSON.parse(args[1]).schedules);
    if (isStored && state?.run) this.runs.push(state.run);
    if (isStored) this.onStored();
    return isStored;
  }
}

/**
 * Puts a schedule with a run lease through seeded faults that the lease promises to withstand: outages and
 * pauses last less than half of it, jobs end before their timeout, and the state is never deleted. The job
 * ignores its signal. A last fault then outlasts the run lease, which must abort the signal in time.
 */
export class LongRuns {
  readonly #record = new AuditedRecord();
  readonly #service: Service;
  #options: Partial<ScheduleOptions> & { readonly runLeaseMs: number };
  readonly #calls: Call[] = [];
  readonly #controllers = new Map<Instance, AbortController>();
  readonly #crashedAt = new Map<Instance, number>();
  /** The instances whose `stop()` or `leave()` has not resolved yet. */
  readonly #departing = new Set<Instance>();
  /** When the instance of each claim crashed, stopped or left its group, by `attemptId`. */
  readonly #strandedAt = new Map<string, number>();
  /** The instance that sent each claim, by `attemptId`. */
  readonly #claimants = new Map<string, Instance>();
  /** When each outage that held requests ended. */
  readonly #holdsEndedAt: number[] = [];
  /** The warnings that a reloaded schedule gave while an outage kept its copy of the state from being updated. */
  readonly #staleWarnings: Pick<Problem, 'instance' | 'at'>[] = [];
  readonly #timeline: string[] = [];
  readonly #violations: string[] = [];
  /** The earliest time for another outage or pause. Two in a row would amount to a longer one. */
  #recoveredAt = 0;
  #outages: AimedOutages | undefined;
  #isFaulty = true;
  #isEndless = false;

  constructor(kind: Kind, seed: number) {
    this.#service = new Service(kind, { seed, usesRecord: true, record: this.#record });
    const { random } = this.#service;
    this.#service.onSwapSent = (next, sender) => {
      const [, attemptId] = next.match(/"attemptId":"(.+?)"/) ?? [];
      if (attemptId !== undefined && !this.#claimants.has(attemptId)) this.#claimants.set(attemptId, sender);
    };
    this.#options = {
      cron: random.pick(['*/20 * * * * *', '30 * * * * *']),
      runLeaseMs: random.pick([10_000, 20_000, DEFAULT_RUN_LEASE_MS]),
      retryDelaysMs: random.pick([undefined, [3_000], [500, 20_000]]),
      maxAttempts: random.pick([undefined, undefined, 1, 2]),
      timeoutMs: random.pick([undefined, 3 * LONGEST_JOB_MS]),
    };
  }

  /** With `outages`, the story also has a crash during a deploy that changes the expression. */
  async check(outages?: AimedOutages): Promise<void> {
    this.#outages = outages;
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
    if (this.#violations.length === 0 && outages) await this.#checkNewExpression();
    if (this.#violations.length === 0) await this.#checkExpiry();
    const report = [this.#violations[0], JSON.stringify(this.#options), ...this.#timeline];
    expect(this.#violations, report.join('\n')).toEqual([]);
    expectOneErrorPerResult(service);
  }

  /** A leader with another expression must end the attempt of a dead instance after one run lease. */
  async #checkNewExpression(): Promise<void> {
    const service = this.#service;
    const { world } = service;
    const earlier = this.#calls.length;
    await world.until(() => this.#calls.length > earlier, 90_000);
    const { instance } = this.#calls[earlier] as Call;
    const { attemptId } = this.#record.runs.at(-1) as Run;
    this.#options = { ...this.#options, cron: '*/15 * * * * *' };
    this.#log(`crash ${instance.ip}, and change the expression`);
    for (const other of service.instances) if (other !== instance) this.#register(other);
    this.#crash(instance);
    const hasEnded = (): boolean =>
      this.#record.runs.some((run) => run.attemptId === attemptId && run.result === 'interrupted');
    if (!(await world.until(hasEnded, this.#options.runLeaseMs + FAILOVER_MS)))
      this.#violate('the wait for a dead instance outlasted its run lease');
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
  #isFalseAlarm({ code, message, at, instance }: Problem): boolean {
    const dueMs = Date.parse(message.match(/\S+Z/)?.[0] ?? '');
    const starts = this.#service.starts.filter(({ scheduledAt }) => scheduledAt.getTime() === dueMs);
    // The interruption of a run's last attempt is reported as `JOB_FAILED`.
    if (code === 'SCHEDULE_INTERRUPTED' || message.includes('has no recorded result')) {
      const attempt = Number(message.match(/attempt (\d+)/)?.[1]);
      const start = starts.find((other) => other.attempt === attempt && other.at <= at);
      if (start !== undefined) return (this.#crashedAt.get(start.instance) ?? Infinity) > at;
      // Only the instance that made a claim knows that it never called the job. It gives the claim back unless it
      // crashes or stops first, because no fault here keeps it from the record for a whole run lease.
      const isStranded = (run: Run): boolean =>
        run.scheduledAtMs === dueMs &&
        run.attempt === attempt &&
        run.result === 'interrupted' &&
        (this.#strandedAt.get(run.attemptId) ?? Infinity) <= at;
      return !this.#record.runs.some(isStranded);
    }
    if (code === 'SCHEDULE_OVERDUE') {
      // A follower learns of a start only at its next successful read.
      const known = starts.findLast((start) => start.at < at - 2 * L);
      if (known === undefined || message.includes('cannot read its state')) return false;
      if (this.#staleWarnings.some((stale) => stale.instance === instance && stale.at === at)) return false;
      const isRetryLate = ({ scheduledAtMs, attempt, retryAtMs }: Run): boolean =>
        scheduledAtMs === dueMs &&
        attempt === known.attempt &&
        (retryAtMs ?? Infinity) + FAILOVER_MS <= START + at;
      return !this.#record.runs.some(isRetryLate);
    }
    // A handover that begins just after an outage can still be waiting for a write that the outage has held.
    const isHeld = (endedAt: number): boolean => endedAt <= at && at <= endedAt + DELIVERY_MS;
    if (message.includes('has not stored its state') && this.#holdsEndedAt.some(isHeld)) return false;
    return /SLOW_JOB|JOB_NOT_|SCHEDULE_CONFLICT|INTERNAL/.test(code);
  }

  #strandClaimsOf(instance: Instance): void {
    for (const [attemptId, claimant] of this.#claimants)
      if (claimant === instance && !this.#strandedAt.has(attemptId))
        this.#strandedAt.set(attemptId, this.#service.world.now);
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
    if (this.#running?.instance === instance) this.#watchReload(this.#running);
    const { runLeaseMs: ms, ...options } = this.#options;
    const runLeaseMs = ms === DEFAULT_RUN_LEASE_MS ? undefined : ms;
    void instance.add({ ...options, runLeaseMs, signal: controller.signal }, this.#job);
  }

  /** A schedule that is reloaded during `call` does not read the state until that call's result is stored. */
  #watchReload(call: Call): void {
    const { instance } = call;
    (instance.process as RaftNode).on('warning', () => {
      const isLatest = this.#calls.findLast((other) => other.instance === instance) === call;
      if (isLatest && instance.hasHeldCall)
        this.#staleWarnings.push({ instance, at: this.#service.world.now });
    });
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
    const claimant = ['outage', 'partition'].includes(operation) ? await this.#aimAtClaim() : undefined;
    const target =
      claimant ??
      random.pick([this.#running?.instance, this.#running?.instance, service.leader, undefined]) ??
      (service.instances[random.below(service.instances.length)] as Instance);
    this.#log(`${operation} ${target.ip}`);
    if (operation === 'pause') return this.#pause(target, 'stall');
    if (operation === 'suspend') return this.#pause(target, 'suspend');
    if (operation === 'slowReplies') {
      target.replyMs = () => 1 + random.below(L / 4);
      return;
    }
    if (operation === 'outage')
      return this.#outage(this.#outages?.beginOneWay(service) ?? disconnect([...service.instances]));
    if (operation === 'partition')
      return this.#outage(disconnect([target])).then(service.network.isolate(target.ip));
    if (operation === 'crash') return this.#crash(target);
    if (this.#departing.has(target)) return;
    // Either call may be rejected, for example on a follower or while another manual run is waiting.
    if (operation === 'resign') target.raft.resign().catch(() => {});
    else if (operation === 'runNow') target.control.runNow().catch(() => {});
    else if (operation === 'reschedule') this.#register(target);
    else if (operation === 'leave' && target.process instanceof RaftHost)
      void this.#leave(target, target.process);
    else void this.#deploy(target);
  }

  /** Waits for the next claim, and returns its sender. That is at a due time, unless a long job delays the run. */
  async #aimAtClaim(): Promise<Instance | undefined> {
    const service = this.#service;
    if (!this.#outages?.choose(service)) return undefined;
    const earlier = this.#claimants.size;
    await service.world.until(() => this.#claimants.size > earlier, 60_000);
    await service.world.advance(this.#outages.lagMs());
    return [...this.#claimants.values()][earlier];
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
    this.#strandClaimsOf(instance);
    await instance.work(L);
    this.#departing.delete(instance);
    instance.raft = host.group('jobs');
    this.#register(instance);
  }

  #crash(instance: Instance): void {
    this.#crashedAt.set(instance, this.#service.world.now);
    this.#replace(instance);
  }

  #replace(instance: Instance): void {
    this.#strandClaimsOf(instance);
    this.#departing.delete(instance);
    this.#service.kill(instance);
    this.#register(this.#service.launch(instance.ip));
  }

  async #pause({ clock }: Instance, how: 'stall' | 'suspend'): Promise<void> {
    clock[how]();
    await this.#waitOutFault();
    clock.resume();
  }

  async #outage(heal: () => void): Promise<void> {
    await this.#waitOutFault();
    heal();
    if (this.#service.holdsRequests) this.#holdsEndedAt.push(this.#service.world.now);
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

/** Cuts `instances` off from the records. Returns a function that reconnects them. */
function disconnect(instances: readonly Instance[]): () => void {
  for (const instance of instances) instance.isDisconnected = true;
  return () => {
    for (const instance of instances) instance.isDisconnected = false;
  };
}

function nameOf({ attempt, scheduledAtMs, instance }: Call): string {
  return `attempt ${attempt} for ${scheduledAtMs - START} on ${instance.ip}`;
}
