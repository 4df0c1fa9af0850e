import type { Elector, LeaderContext } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { L } from '../constants.ts';
import { type Instance, type Kind, Service } from '../schedules/service.ts';

interface StoryJob {
  readonly name: string;
  readonly retry: boolean;
  /** The instances on which the job fails, and how long each attempt takes to fail there, in ms. */
  readonly brokenOn: Map<Instance, number>;
  /** The instances on which only the job's next step fails. */
  readonly failsOnceOn: Set<Instance>;
  /** The election timeouts of work done since the last `run` began. */
  steps: number;
}

const NAMES = 'abc';

/**
 * Runs the commands of a transcript on three instances, which are called a, b and c in the order in which they
 * first lead. Times are in election timeouts. WHO is `all`, `leader`, `followers`, `follower` (one of them), or
 * the name of an instance that has led.
 *
 * | Command | Effect |
 * |---|---|
 * | `jobs JOB...` | Registers jobs, which are retried, on every instance |
 * | `jobs-without-retry JOB...` | Registers jobs whose rejection the application catches |
 * | `schedule TIME` | Registers a schedule without a run lease that is due at 40 s and every minute, and whose runs take that long |
 * | `break JOB WHO...` | Makes the job fail |
 * | `break-slowly JOB TIME WHO...` | Makes each attempt fail after that time |
 * | `fail-once JOB WHO...` | Makes the job throw one error |
 * | `repair JOB WHO...` | Lets the job's next attempt work |
 * | `restart WHO...` | Replaces the process with one on which every job works |
 * | `stop WHO...` | Ends the process gracefully |
 * | `resign` | Makes the leader resign |
 * | `stand-by WHO...` | Lets only the other replicas lead. It needs `usesMayLead` |
 * | `run TIME` | Prints the share of that time in which each job worked, to the nearest 10%, and the new leaders |
 * | `failures`, `elections` | Prints where and when they happened during the last `run` |
 * | `marks` | Prints the replicas that have marked a release as one-way so far |
 */
export class Story {
  readonly #service: Service;
  readonly #jobs: StoryJob[] = [];
  /** The ids of the instances that have led, in the order of `NAMES`. */
  readonly #named: string[] = [];
  #failures: { readonly ip: string; readonly at: number }[] = [];
  #elections: { readonly ip: string; readonly at: number }[] = [];
  readonly #marks: string[] = [];
  #runStartedAt = 0;
  #runEndedAt = -1;

  constructor(kind: Kind, { usesMayLead = false } = {}) {
    this.#service = new Service(kind, { usesMayLead, lease: this.#watchedLease() });
    for (const instance of this.#service.instances) this.#watch(instance);
  }

  /** Runs one command, and returns its output, if any. */
  async perform(line: string): Promise<string | undefined> {
    const [command, ...words] = line.split(' ');
    const [first = '', ...rest] = words;
    switch (command) {
      case 'run':
        return this.#run(Number(first));
      case 'failures':
      case 'elections':
        return this.#timeline(command);
      case 'marks':
        return this.#service.kind === 'replicas' ? `marks: ${this.#marks.join(' ') || 'none'}` : undefined;
      case 'jobs':
      case 'jobs-without-retry':
        for (const name of words) this.#addJob(name, command === 'jobs');
        return;
      case 'schedule':
        this.#service.add({ cron: '* * * * *', runLeaseMs: 0 }, ({ signal }, on) =>
          on.work(Number(first) * L, signal),
        );
        return;
      case 'break':
        for (const one of this.#select(rest)) this.#job(first).brokenOn.set(one, 0);
        return;
      case 'break-slowly':
        for (const one of this.#select(rest.slice(1)))
          this.#job(first).brokenOn.set(one, Number(rest[0]) * L);
        return;
      case 'fail-once':
        for (const one of this.#select(rest)) this.#job(first).failsOnceOn.add(one);
        return;
      case 'repair':
        for (const one of this.#select(rest)) this.#job(first).brokenOn.delete(one);
        return;
      case 'restart':
        for (const one of this.#select(words)) await this.#restart(one);
        return;
      case 'stand-by': {
        const standbys = this.#select(words);
        for (const one of this.#service.instances) one.mayLead = !standbys.includes(one);
        return;
      }
      case 'stop':
        for (const one of this.#select(words)) await this.#service.stop(one);
        return;
      case 'resign':
        void this.#service.leader.raft.resign();
        return;
      default:
        throw new Error(`unknown command: ${line}`);
    }
  }

  /** Whether the job would work on some instance that may lead. */
  canRun(name: string): boolean {
    return this.#service.instances.some(
      (instance) => instance.mayLead && !this.#job(name).brokenOn.has(instance),
    );
  }

  #job(name: string): StoryJob {
    const job = this.#jobs.find((each) => each.name === name);
    if (job === undefined) throw new Error(`unknown job: ${name}`);
    return job;
  }

  #select(words: readonly string[]): Instance[] {
    const { instances: all, leader, followers } = this.#service;
    const groups: Record<string, Instance[]> = { all, leader: [leader], follower: [followers[0]], followers };
    return words.flatMap((word) => {
      const selected = groups[word] ?? all.filter(({ ip }) => this.#nameOf(ip) === word);
      if (selected[0] === undefined) throw new Error(`no instance is "${word}"`);
      return selected;
    });
  }

  #nameOf(ip: string): string {
    return NAMES.charAt(this.#named.indexOf(ip));
  }

  #watch({ raft, ip }: Instance): void {
    (raft as Elector).on('makeLeader', () => {
      if (!raft.isLeader()) return;
      if (!this.#named.includes(ip)) this.#named.push(ip);
      this.#elections.push({ ip, at: this.#service.world.now });
    });
  }

  #watchedLease(): SharedRecord {
    const record: SharedRecord = new MemoryRecord();
    return {
      read: (options) => record.read(options),
      swap: async (expected, next, options) => {
        const isStored = await record.swap(expected, next, options);
        const { state, turn, label } = JSON.parse(next);
        if (isStored && state === 'released' && turn === 'offered') this.#marks.push(this.#nameOf(label));
        return isStored;
      },
    };
  }

  #addJob(name: string, retry: boolean): void {
    const job: StoryJob = { name, retry, brokenOn: new Map(), failsOnceOn: new Set(), steps: 0 };
    this.#jobs.push(job);
    for (const instance of this.#service.instances) this.#register(instance, job);
  }

  #register(instance: Instance, job: StoryJob): void {
    const broken = new Error('broken');
    const work = async ({ signal }: LeaderContext): Promise<void> => {
      await instance.work(L / 25);
      while (!signal.aborted) {
        const failsAfterMs = job.failsOnceOn.delete(instance) ? 0 : job.brokenOn.get(instance);
        // Each step gets a signal of its own, so that listeners do not pile up on the job's.
        if (failsAfterMs !== 0) await instance.work(failsAfterMs ?? L, AbortSignal.any([signal]));
        if (failsAfterMs !== undefined) {
          this.#failures.push({ ip: instance.ip, at: this.#service.world.now });
          throw broken;
        }
        job.steps++;
      }
    };
    instance.raft.whileLeader(work, { name: job.name, retry: job.retry }).catch((error) => {
      if (job.retry || error !== broken) throw error;
    });
  }

  async #restart(old: Instance): Promise<void> {
    await this.#service.stop(old);
    const instance = this.#service.launch(old.ip);
    this.#watch(instance);
    for (const job of this.#jobs) this.#register(instance, job);
  }

  async #run(timeouts: number): Promise<string> {
    // Keep what happened since the previous run ended, such as the handover of a restart.
    this.#failures = this.#failures.filter(({ at }) => at > this.#runEndedAt);
    this.#elections = this.#elections.filter(({ at }) => at > this.#runEndedAt);
    for (const job of this.#jobs) job.steps = 0;
    const { world } = this.#service;
    this.#runStartedAt = world.now;
    await world.advance(timeouts * L);
    this.#runEndedAt = world.now;
    const shares = this.#jobs.map(
      ({ name, steps }) => `${name} ${Math.round((10 * steps) / timeouts) * 10}%`,
    );
    const leaders = this.#elections.map(({ ip }) => this.#nameOf(ip));
    return `${shares.join(', ')}; new leaders: ${leaders.join(' ') || 'none'}`;
  }

  #timeline(subject: 'failures' | 'elections'): string {
    const events = (subject === 'failures' ? this.#failures : this.#elections).map(
      ({ ip, at }) => `${this.#nameOf(ip)} at ${Math.round((at - this.#runStartedAt) / L)}`,
    );
    return `${subject}: ${events.join(', ') || 'none'}`;
  }
}
