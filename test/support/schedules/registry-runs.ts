import { checkVoters, type RaftNode } from 'raftbeat';
import { controlSchedule, type ScheduleOptions } from 'raftbeat/schedule';
import { expect } from 'vitest';
import { A, B, C, L } from '../constants.ts';
import { START } from './schedule-cluster.ts';
import { DEFAULT_RUN_LEASE_MS, HANDOVER_MS, type Instance, type Job, Service } from './service.ts';

const MEMBERS = {
  one: [{ ip: A }],
  two: [{ ip: A }, { ip: B }],
  three: [{ ip: A }, { ip: B }, { ip: C }],
  witness: [{ ip: A }, { ip: B }, { ip: C, priority: 0 }],
} as const;

export type Cluster = keyof typeof MEMBERS;
export const CLUSTERS = Object.keys(MEMBERS) as readonly Cluster[];

const LONGEST_JOB_MS = 30_000;
const LONGEST_FAULT_MS = 15_000;
/** What a stop needs besides the run: a handover, calls that time out, and the attempts to store the result. */
const STOP_OVERHEAD_MS = HANDOVER_MS + 10 * L;

/** How long a restart of all nodes lets each of them stop. A run may finish within that time, or be killed. */
const KILL_TIMEOUTS_MS = [2 * L, 10 * L, 60_000] as const;

const FAULTS = ['stop', 'stop', 'stopAll', 'kill', 'crash', 'partition', 'loseReplies', 'pause'] as const;

interface Call {
  readonly name: string;
  readonly instance: Instance;
  readonly signal: AbortSignal;
  hasEnded: boolean;
}

/**
 * Puts two schedules in the registry, a slow one and a frequent one, through rolling deploys, then through restarts of
 * all nodes, and then through faults. Throughout, a stopping node must run no job, every `stop()` must end, and two
 * calls of one schedule may overlap only if one is aborted. With a run lease, the deploys must neither repeat, abort nor
 * fail a run, and the restarts must neither repeat a run that has finished nor count it as lost.
 */
export class RegistryRuns {
  readonly #cluster: Cluster;
  readonly #service: Service;
  readonly #options: Partial<ScheduleOptions>;
  readonly #calls: Call[] = [];
  /** When `stop()` was called, for each instance that is still waiting for it. */
  readonly #stopping = new Map<Instance, number>();
  readonly #timeline: string[] = [];
  readonly #violations: string[] = [];
  /** The runs whose job has returned under its run lease, before the faults began. */
  readonly #finished = new Set<string>();
  #phase: 'deploys' | 'restarts' | 'faults' = 'deploys';
  /** During a restart of all nodes, those that have exited. None starts again before the last has. */
  #stopped: string[] | null = null;

  constructor(cluster: Cluster, seed: number) {
    this.#cluster = cluster;
    this.#service = new Service('nodes', { seed, members: MEMBERS[cluster] });
    const { random } = this.#service;
    this.#options = {
      runLeaseMs: random.pick([undefined, undefined, 20_000, 0]),
      maxAttempts: random.pick([undefined, 1]),
    };
  }

  async check(): Promise<void> {
    const service = this.#service;
    const { random } = service;
    for (const instance of service.instances) this.#register(instance);
    await this.#advance(5_000);
    for (let step = 0; step < 5 && this.#violations.length === 0; step++) await this.#deployOne();
    this.#checkReports();
    this.#phase = 'restarts';
    for (let step = 0; step < 2 && this.#violations.length === 0; step++) await this.#restartAll();
    this.#phase = 'faults';
    for (let step = 0; step < 5; step++) {
      await this.#advance(random.below(random.pick([100, 3_000, 20_000])));
      await this.#inject();
    }
    await this.#checkRecovery();
    const report = [this.#violations[0], JSON.stringify(this.#options), ...this.#timeline];
    expect(this.#violations, report.join('\n')).toEqual([]);
  }

  get #isDeploying(): boolean {
    return this.#phase === 'deploys';
  }

  get #promisesOneCall(): boolean {
    return this.#isDeploying && this.#options.runLeaseMs !== 0;
  }

  /** Restarts one node as the manual says, after the deploy gate has passed. */
  async #deployOne(): Promise<void> {
    const service = this.#service;
    const { random } = service;
    await this.#advance(random.below(random.pick([100, 3_000, 15_000])));
    if (random.chance(0.3)) await service.finish<unknown>(this.#pick().raft.resign()).catch(() => {});
    for (let tries = 0; !(await this.#passesGate(this.#pick())); tries++) {
      if (tries === 40) return this.#violate('the deploy gate stays closed');
      await this.#advance(L / 2);
    }
    const instance = this.#pick();
    this.#stop(instance);
    await this.#advance(3 * L);
    const peer = service.instances.find((other) => other !== instance && !this.#isWitness(other));
    if (peer !== undefined && this.#isWaiting(instance)) {
      if (!peer.raft.leader || peer.raft.leader.ip === instance.ip) this.#violate('no running node leads');
      if ((await this.#passesGate(peer)) && this.#isWaiting(instance))
        this.#violate('the gate ignores a waiting node');
    }
    await this.#untilAllRun();
  }

  /** Stops all nodes, at once or staggered, and starts each again after a boot that is shorter than a run lease. */
  async #restartAll(): Promise<void> {
    const service = this.#service;
    const { random } = service;
    await this.#advance(random.below(15_000));
    const [gapMs, killMs] = [random.pick([0, 0, 100, 3_000]), random.pick(KILL_TIMEOUTS_MS)];
    this.#log(`all nodes stop, up to ${gapMs} ms apart, with a kill timeout of ${killMs} ms`);
    const rest = [...service.instances];
    this.#stopped = [];
    while (rest.length > 0) {
      const [instance] = rest.splice(random.below(rest.length), 1) as [Instance];
      this.#stop(instance);
      service.world.host().setTimer(() => this.#replace(instance), killMs);
      if (gapMs > 0) await this.#advance(random.below(gapMs));
    }
    await service.world.until(() => service.instances.length === 0, killMs + 1);
    for (const ip of this.#stopped.splice(0)) this.#launchLater(ip, 12_000);
    this.#stopped = null;
    await this.#untilAllRun();
    await this.#advance((this.#options.runLeaseMs ?? DEFAULT_RUN_LEASE_MS) + 10 * L);
  }

  async #inject(): Promise<void> {
    const service = this.#service;
    const { random, network } = service;
    const fault = random.pick(FAULTS);
    const target = this.#pick();
    if (target === undefined) return;
    this.#log(`${fault} ${target.ip}`);
    if (fault === 'stop') this.#stop(target);
    else if (fault === 'stopAll') for (const instance of service.instances) this.#stop(instance);
    else if (fault === 'kill') this.#replace(target);
    else if (fault === 'crash') await this.#crash(target);
    else {
      if (fault === 'pause') target.clock.stall();
      const heal = {
        partition: () => network.isolate(target.ip),
        loseReplies: () => service.dropRepliesTo(target),
        pause: () => () => target.clock.resume(),
      }[fault]();
      if (fault !== 'pause' && random.chance(0.5)) this.#stop(target);
      await this.#advance(random.below(LONGEST_FAULT_MS));
      heal();
    }
  }

  async #crash(instance: Instance): Promise<void> {
    this.#stop(instance, { crashed: true });
    await this.#advance(2 * L);
    if (this.#stopping.has(instance)) this.#violate(`${instance.ip} waits after a crash`);
  }

  async #checkRecovery(): Promise<void> {
    await this.#untilAllRun();
    const earlier = this.#calls.length;
    const hasRun = (): boolean => this.#calls.slice(earlier).some(({ name }) => name === 'report');
    const limitMs = LONGEST_JOB_MS + DEFAULT_RUN_LEASE_MS + 30_000;
    if (!(await this.#service.world.until(hasRun, limitMs))) this.#violate('the schedule is stuck');
  }

  /** Two nodes have no quorum while one restarts, so only they may report that the registry is unavailable. */
  #checkReports(): void {
    if (!this.#promisesOneCall) return;
    for (const { code, message, instance } of this.#service.problems) {
      const isRoutine =
        /SCHEDULE_OVERDUE|SCHEDULE_SKIPPED|EVEN_VOTERS/.test(code) || /stop\(\) waits/.test(message);
      const isOutage =
        this.#cluster === 'two' && /RECORD_UNAVAILABLE|NO_LEADER|cannot start a run/.test(code + message);
      if (!isRoutine && !isOutage && /JOB|SCHEDULE|RECORD|STOP|INTERNAL/.test(code))
        this.#violate(`${instance.ip} reported ${code} in a deploy: ${message}`);
    }
  }

  /** Prefers the node that runs the slow job. It is undefined while every node is down. */
  #pick(): Instance {
    const { random, instances } = this.#service;
    const holder = this.#running('report').at(0)?.instance;
    return (random.chance(0.6) && holder) || (instances[random.below(instances.length)] as Instance);
  }

  #running(name: string): readonly Call[] {
    const { instances } = this.#service;
    return this.#calls.filter(
      (call) => call.name === name && !call.hasEnded && instances.includes(call.instance),
    );
  }

  #isWitness({ ip }: Instance): boolean {
    return this.#cluster === 'witness' && ip === C;
  }

  #isWaiting(instance: Instance): boolean {
    return this.#stopping.has(instance) && instance.process.metrics().leasedRuns !== undefined;
  }

  async #passesGate({ process }: Instance): Promise<boolean> {
    return (await this.#service.finish(checkVoters(process as RaftNode))).ok;
  }

  #stop(instance: Instance, options?: { crashed: true }): void {
    this.#log(`${instance.ip} stops`);
    if (!this.#stopping.has(instance)) this.#stopping.set(instance, this.#service.world.now);
    void instance.process.stop(options).then(() => this.#replace(instance));
  }

  #replace(instance: Instance): void {
    const service = this.#service;
    if (!service.instances.includes(instance)) return;
    this.#log(`${instance.ip} exits`);
    this.#stopping.delete(instance);
    service.kill(instance);
    if (this.#stopped === null) this.#launchLater(instance.ip, 3_000);
    else this.#stopped.push(instance.ip);
  }

  #launchLater(ip: string, longestMs: number): void {
    const service = this.#service;
    service.world.host().setTimer(() => this.#register(service.launch(ip)), service.random.below(longestMs));
  }

  async #untilAllRun(): Promise<void> {
    const { instances, members } = this.#service;
    if (this.#violations.length > 0 || (this.#stopping.size === 0 && instances.length === members.length))
      return;
    await this.#advance(L);
    await this.#untilAllRun();
  }

  /** Advances time, and checks the stopping nodes after every event. */
  async #advance(ms: number): Promise<void> {
    const { world } = this.#service;
    const check = (): boolean => {
      for (const [{ ip, raft }, since] of this.#stopping) {
        const limitMs = LONGEST_JOB_MS + STOP_OVERHEAD_MS + (this.#isDeploying ? 0 : 5 * LONGEST_FAULT_MS);
        if (raft.isLeader()) this.#violate(`${ip} acts as the leader while it stops`);
        if (world.now > since + limitMs) this.#violate(`the stop() of ${ip} is stuck`);
      }
      return this.#violations.length > 0;
    };
    await world.until(check, ms);
  }

  #register(instance: Instance): void {
    if (this.#isWitness(instance)) return;
    const node = instance.process as RaftNode;
    void instance.add({ ...this.#options, cron: '*/20 * * * * *' }, this.#job('report', LONGEST_JOB_MS));
    void instance.add({ ...this.#options, name: 'poll', cron: '*/3 * * * * *' }, this.#job('poll', 2_000));
    void node.whileLeader(() => this.#checkRunning(instance, 'starts a job'));
    for (const event of ['warning', 'error'] as const)
      node.on(event, ({ message }) => this.#checkLoss(message));
    node.on(
      'makeLeader',
      () => node.metrics().isRunning || this.#violate(`${node.ip} emits events after its stop`),
    );
  }

  /** With `maxAttempts: 1`, a result that a restart has lost shows as a failure, not as a repeat. */
  #checkLoss(message: string): void {
    const [, name, time = ''] = /"(\w+)" \D+ the run for (\S+);.* has no recorded result/.exec(message) ?? [];
    if (this.#phase !== 'faults' && this.#finished.has(`${name} for ${Date.parse(time) - START}`))
      this.#violate(`a restart lost the result of a finished run: ${message}`);
  }

  #checkRunning(instance: Instance, what: string): void {
    if (this.#stopping.has(instance)) this.#violate(`${instance.ip} ${what} while it stops`);
  }

  #job(name: string, longestMs: number): Job {
    return async ({ scheduledAt, attempt, signal }, instance) => {
      const run = `${name} for ${scheduledAt.getTime() - START}`;
      const title = `attempt ${attempt} of ${run} on ${instance.ip}`;
      this.#log(`${title} starts`);
      this.#checkRunning(instance, `starts ${title}`);
      if (this.#running(name).some((other) => !other.signal.aborted)) this.#violate(`${title} overlaps`);
      if (this.#promisesOneCall && attempt > 1) this.#violate(`a deploy caused the repeat ${title}`);
      if (this.#phase !== 'faults' && this.#finished.has(run))
        this.#violate(`a restart repeated the finished run as ${title}`);
      const call = { name, instance, signal, hasEnded: false };
      this.#calls.push(call);
      try {
        const { random } = this.#service;
        const ms = random.below(longestMs);
        // Two nodes have no quorum while one restarts, so they cannot promise that a registry call works.
        if (this.#cluster !== 'two' && random.chance(0.4))
          await this.#useRegistry(instance, name, ms, signal);
        else await instance.work(ms, signal);
        if (this.#options.runLeaseMs !== 0 && !signal.aborted) this.#finished.add(run);
      } catch (error) {
        if (this.#promisesOneCall && !signal.aborted) this.#violate(`a deploy failed ${title}: ${error}`);
        throw error;
      } finally {
        call.hasEnded = true;
        this.#log(`${title} ends`);
        if (this.#promisesOneCall && signal.aborted) this.#violate(`a deploy aborted ${title}`);
      }
    };
  }

  /** Keeps a cursor for `ms`, and writes most often while its node stops. */
  async #useRegistry(instance: Instance, name: string, ms: number, signal: AbortSignal): Promise<void> {
    const { world, random } = this.#service;
    const node = instance.process as RaftNode;
    const key = `cursor/${name}`;
    for (const endsAt = world.now + ms; world.now < endsAt;) {
      const cursor = world.now;
      if (random.chance(0.3)) await node.waitForLeader({ signal });
      await Promise.all([node.publish(key, -1), node.publish(key, cursor)]);
      const datum = await node.readDatum(key);
      if (this.#promisesOneCall && datum?.value !== cursor)
        this.#violate(`the writes of ${name} changed order`);
      controlSchedule(node, name === 'poll' ? 'report' : 'poll');
      const hasJustStopped = (): boolean => world.now < (this.#stopping.get(instance) ?? -Infinity) + 100;
      await instance.work(random.below(hasJustStopped() ? 5 : 200), signal);
    }
  }

  #violate(text: string): void {
    this.#violations.push(text);
    this.#log(text);
  }

  #log(text: string): void {
    this.#timeline.push(`${this.#service.world.now} ms: ${text}`);
  }
}
