import { expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { sweep } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';

forbidUnhandledRejections();

const IDS = [A, B, C, 'd:1', 'e:1'];
/** The short waits let the next operation interrupt a membership change. */
const WAITS_MS = [5, 15, 30, 45, H, 2 * L, 8 * L];

/** Runs random crashes, restarts and membership changes. No store is ever lost. */
class Operations {
  readonly cluster: Deployment;
  /** The sentences of every health text that was seen. */
  readonly sentences = new Set<string>();
  readonly #random: SimRandom;
  readonly #priorities: ReadonlyMap<string, number>;
  readonly #founders: readonly string[];
  #hadSoleVoter = false;

  constructor(seed: number) {
    this.#random = new SimRandom(seed, 'operations');
    this.#priorities = new Map(IDS.map((ip, at) => [ip, at < 2 ? 1 : this.#pick([0, 1])]));
    this.#founders = IDS.slice(0, this.#pick([2, 3, 4]));
    const members = this.#founders.map((ip) => ({ ip, priority: this.#priorities.get(ip)! }));
    this.cluster = new Deployment({ members, registry: true, requireElectable: true }).keepStores();
  }

  async run(): Promise<void> {
    const { cluster } = this;
    await this.#startAll();
    await cluster.until(() => cluster.leaders.length > 0);
    cluster.network.treat(() => ({ does: 'carry', replyMs: this.#pick([1, 10, 20]) }));
    for (let step = 0; step < 14; step++) {
      await this.#operate();
      await this.#watch(this.#pick(WAITS_MS));
    }
    await this.#startAll();
    await this.#watch(8 * L);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }

  get #running(): readonly string[] {
    return IDS.filter((ip) => this.cluster.node(ip) !== undefined);
  }

  async #startAll(): Promise<void> {
    for (const ip of IDS) await this.#start(ip);
  }

  async #start(ip: string): Promise<void> {
    if (!this.#running.includes(ip))
      await this.cluster.start([ip], this.#founders.includes(ip) ? {} : { members: [] });
  }

  async #operate(): Promise<void> {
    const node = this.cluster.node(this.cluster.leaders[0] ?? this.#pick(this.#running));
    const ip = this.#pick(IDS);
    const changes = [
      () => node.removePeer(node.ip),
      () => node.removePeer(ip),
      () => node.addPeer(ip, { priority: this.#priorities.get(ip)! }),
      () => node.promote(node.members.find(({ observer }) => observer)?.ip ?? ip),
    ];
    const kind = this.#pick(['crash', 'start', 'change', 'change']);
    if (kind === 'change') void this.#pick(changes)().catch(() => {});
    else if (kind === 'start') await this.#start(ip);
    else if (this.#running.length > 1) await this.cluster.crash(ip);
  }

  async #watch(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= L) {
      await this.cluster.world.advance(Math.min(L, leftMs));
      this.#recordHealth();
    }
  }

  /**
   * Skips the advice for a wiped founder once the cluster has had a sole voter, because a removed node cannot
   * tell the two apart.
   */
  #recordHealth(): void {
    const nodes = this.#running.map((ip) => this.cluster.node(ip));
    this.#hadSoleVoter ||= nodes.some(
      ({ members }) => members.filter(({ observer }) => !observer).length === 1,
    );
    for (const sentence of nodes.flatMap((node) => node.metrics().health.text.split('. ')))
      if (!this.#hadSoleVoter || !sentence.includes('is new or has lost its store'))
        this.sentences.add(sentence);
  }
}

test.each(sweep([1, 2, 3, 9, 10, 45, 99, 218, 274, 610]))(
  'while every store is intact, health never suggests that one was lost, and a leader is elected (seed %i)',
  async (seed) => {
    const operations = new Operations(seed);
    await operations.run();
    const misleading = /lost its (data|store)|has an empty store|new cluster/;
    expect([...operations.sentences].filter((sentence) => misleading.test(sentence))).toEqual([]);
    expect(operations.cluster.leaders).toHaveLength(1);
  },
);
