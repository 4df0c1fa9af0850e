import { SimRandom } from '../../../src/testing/sim/random.ts';
import { L } from '../../support/constants.ts';
import { Roles } from '../../support/jobs/roles.ts';
import type { Instance } from '../../support/schedules/service.ts';

const ROLES = [
  'web',
  'web',
  'web',
  'web',
  'worker',
  'late',
  'broken',
  'gives up',
  'elect',
  'standby',
] as const;
type Role = (typeof ROLES)[number];

const EVENTS = 8;
/** In election timeouts. A failing job visits each worker, with a cooldown of up to 60 after each handover. */
const SETTLE = 130;
const WATCH = 30;

/**
 * Deploys, crashes and partitions a random mix of instances with and without jobs. Afterwards, leadership must come
 * to rest, and not on an instance without jobs if one with jobs can lead.
 */
export class IdleMix {
  readonly #random: SimRandom;
  readonly #service: Roles;
  readonly #roles = new Map<Instance, Role>();
  readonly #jobs = new Map<Instance, AbortController>();

  constructor(kind: 'nodes' | 'replicas', seed: number) {
    const random = new SimRandom(seed, 'idle mix');
    const members = Array.from({ length: random.pick([3, 5]) }, (_, at) => ({
      ip: `n${at}:1`,
      priority: at < 2 ? 1 : random.pick([0, 1, 1, 2]),
    }));
    this.#random = random;
    this.#service = new Roles(kind, { seed, members, usesMayLead: true, usesRecord: random.chance(0.5) });
  }

  /** @throws Error if a check fails */
  async check(): Promise<void> {
    const service = this.#service;
    for (const instance of service.instances) this.#assignRole(instance);
    for (let count = 0; count < EVENTS; count++) {
      await service.world.advance(this.#random.below(6 * L));
      await this.#disturb(this.#random.chance(0.5) ? service.leader : undefined);
    }
    await service.electedWithin(SETTLE);
    const elected = await service.electedWithin(WATCH);
    const mix = service.instances.map((each) => `${each.ip} ${this.#roles.get(each)}`).join(', ');
    if (elected.length > 0) throw new Error(`restless: ${elected.join(', ')} were elected among ${mix}`);
    const { leader } = service;
    // Only standbys and replicas with priority 0 may be left.
    if (leader === undefined && !service.instances.some((each) => this.#mayLead(each))) return;
    if (leader === undefined) throw new Error(`leaderless: ${mix}`);
    if (this.#roles.get(leader) === 'web' && service.instances.some((each) => this.#couldWork(each)))
      throw new Error(`starved: ${leader.ip} leads among ${mix}`);
  }

  #couldWork(instance: Instance): boolean {
    return this.#jobs.has(instance) && this.#mayLead(instance);
  }

  #mayLead(instance: Instance): boolean {
    const { kind, members } = this.#service;
    const hasPriority = members.some(({ ip, priority }) => ip === instance.ip && priority !== 0);
    return hasPriority && (kind === 'nodes' || instance.mayLead);
  }

  #assignRole(instance: Instance): void {
    const service = this.#service;
    const role = this.#random.pick(ROLES);
    const register = (): void => void this.#jobs.set(instance, service.addJob(instance));
    this.#roles.set(instance, role);
    instance.mayLead = role !== 'standby';
    if (role === 'broken') service.broken.add(instance);
    if (role === 'late') instance.clock.setTimer(register, this.#random.below(4 * L));
    else if (role === 'elect') instance.raft.elect().catch(() => {});
    else if (role === 'gives up') this.#giveUp(instance);
    else if (role !== 'web') register();
  }

  /** The job fails with `retry: false`. Leadership would leave that instance again and again, so it is then removed. */
  #giveUp(instance: Instance): void {
    this.#service.broken.add(instance);
    const job = this.#service.addJob(instance, false);
    instance.clock.setTimer(() => job.abort(), 30 * L);
    this.#roles.set(instance, 'web');
  }

  async #disturb(
    target: Instance = this.#random.pick(this.#service.instances as [Instance, ...Instance[]]),
  ): Promise<void> {
    const service = this.#service;
    const pause = (): Promise<void> => service.world.advance(this.#random.below(3 * L));
    const event = this.#random.pick(['deploy', 'crash', 'partition', 'resign', 'remove job'] as const);
    if (event === 'resign') target.raft.resign().catch(() => {});
    else if (event === 'remove job') {
      this.#jobs.get(target)?.abort();
      if (this.#jobs.delete(target)) this.#roles.set(target, 'web');
    } else if (event === 'partition') {
      const heal = service.network.isolate(target.ip);
      target.isDisconnected = true;
      await pause();
      target.isDisconnected = false;
      heal();
    } else {
      if (event === 'deploy') await service.stop(target);
      else service.kill(target);
      await pause();
      this.#assignRole(service.start(target.ip));
    }
  }
}
