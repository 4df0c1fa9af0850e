import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type * as main from 'raftbeat';
import { RaftNode, type RaftNodeOptions, type RaftStore } from 'raftbeat';
import * as file from 'raftbeat/file';
import * as host from 'raftbeat/host';
import { cleanups } from '../../support/cleanups.ts';
import { L } from '../../support/constants.ts';
import type { Previous } from '../../support/previous-release.ts';
import { copyFixture } from '../../support/stored-fixtures.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { Network, TestTransport } from '../../support/virtual/network.ts';
import { World } from '../../support/virtual/time.ts';

/** The classes of one version. */
export type Version = Pick<typeof main, 'RaftNode'> &
  Pick<typeof host, 'RaftHost'> &
  Pick<typeof file, 'FileStore' | 'FileGroupStore'>;

export const CURRENT: Version = { RaftNode, ...host, ...file };

export async function versionOf(previous: Previous): Promise<Version> {
  return {
    ...(await previous.import<typeof main>('.')),
    ...(await previous.import<typeof host>('./host')),
    ...(await previous.import<typeof file>('./file')),
  };
}

/**
 * Virtual time advances in steps of this many ms. After each step, time stands still until the disk is idle.
 */
const STEP_MS = 5;

const nameOf = (ip: string): string => ip.replace(/:.*/, '');

/**
 * A cluster of nodes or hosts of any version, on virtual time and with real file stores. It is cleaned up
 * after the test.
 */
export class VirtualCluster {
  readonly world = new World();
  readonly network = new Network(this.world);
  /** The running nodes. */
  readonly nodes = new Map<string, RaftNode>();
  /** The directory of the stores. The node `a:1` uses the files `a` and `a.*`. */
  readonly directory: string;
  readonly #hosts: host.RaftHost[] = [];
  readonly #diskCalls = new Set<Promise<unknown>>();
  #seed = 1;

  private constructor(directory: string) {
    this.directory = directory;
  }

  /** @param fixture the stores that the nodes start with; by default, they are empty */
  static async create(fixture?: string): Promise<VirtualCluster> {
    const [directory, remove] = await makeDirectory();
    if (fixture !== undefined) copyFixture(fixture, directory);
    const cluster = new VirtualCluster(directory);
    cleanups.push(remove, () => cluster.stopAll());
    return cluster;
  }

  get leader(): RaftNode | undefined {
    return [...this.nodes.values()].find((node) => node.isLeader());
  }

  /** The health text of every running node, one per line. */
  get health(): string {
    return [...this.nodes].map(([ip, node]) => `${ip}: ${node.metrics().health.text}`).join('\n');
  }

  storeOf(ip: string, { FileStore }: Version = CURRENT): RaftStore {
    return this.#watched(new FileStore(this.#pathOf(ip)));
  }

  /** Gives the stopped node `ip` an empty store. */
  wipe(ip: string): void {
    for (const name of readdirSync(this.directory))
      if (name.split('.')[0] === nameOf(ip)) rmSync(join(this.directory, name));
  }

  async start(version: Version, ip: string, options: Partial<RaftNodeOptions>): Promise<RaftNode> {
    const node = new version.RaftNode({
      ...this.#optionsOf(ip),
      store: this.storeOf(ip, version),
      ...options,
    });
    // Ignore warnings: tests leave clusters without a leader on purpose, and the health text reports the same
    // problems.
    node.on('warning', () => {});
    this.nodes.set(ip, node);
    await this.finish(node.start());
    return node;
  }

  async startHost(
    version: Version,
    ip: string,
    members: readonly string[],
    groups: readonly string[],
  ): Promise<host.RaftHost> {
    const store = this.#watched(new version.FileGroupStore(this.#pathOf(ip)));
    const raft = new version.RaftHost({ ...this.#optionsOf(ip), store, members });
    raft.on('warning', () => {});
    for (const name of groups) raft.group(name);
    this.#hosts.push(raft);
    await this.finish(raft.start());
    return raft;
  }

  async stop(...ips: readonly string[]): Promise<void> {
    await this.finish(Promise.all(ips.map((ip) => this.nodes.get(ip)?.stop())));
    for (const ip of ips) this.nodes.delete(ip);
  }

  async stopAll(): Promise<void> {
    await this.stop(...this.nodes.keys());
    await this.finish(Promise.all(this.#hosts.splice(0).map((raft) => raft.stop())));
  }

  async advance(ms: number): Promise<void> {
    await this.#run(() => false, ms);
  }

  /** Advances time until `probe` returns a value, and throws if that takes more than `ms`. */
  async until<T>(what: string, probe: () => T | undefined | false, ms = 10 * L): Promise<T> {
    await this.#run(() => Boolean(probe()), ms);
    const found = probe();
    if (!found) throw new Error(`waited ${ms} ms for ${what}\n${this.health}`);
    return found;
  }

  elected(): Promise<RaftNode> {
    return this.until('a leader', () => this.leader);
  }

  /** Advances time until `call` settles, and returns its result. */
  async finish<T>(call: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([call]).then(() => {
      isSettled = true;
    });
    await this.until('a call to finish', () => isSettled, 30 * L);
    return call;
  }

  async #run(holds: () => boolean, ms: number): Promise<void> {
    const end = this.world.now + ms;
    do {
      await this.world.until(holds, Math.min(STEP_MS, end - this.world.now));
      while (this.#diskCalls.size > 0) {
        await Promise.allSettled(this.#diskCalls);
        await this.world.advance(0);
      }
    } while (!holds() && this.world.now < end);
  }

  #pathOf(ip: string): string {
    return join(this.directory, nameOf(ip));
  }

  #optionsOf(ip: string) {
    const clock = this.world.host();
    const random = (): number => {
      this.#seed = (this.#seed * 48_271) % 2_147_483_647;
      return this.#seed / 2_147_483_647;
    };
    return { ip, clock, random, transport: new TestTransport(this.network, clock), leaderTimeoutMs: L };
  }

  /**
   * Tracks the pending calls of a store, so that the speed of the real disk cannot change the outcome of a
   * test.
   */
  #watched<Store extends object>(store: Store): Store {
    return new Proxy(store, {
      get: (target, name) => {
        const member = Reflect.get(target, name);
        if ((name === 'internalVoters' || name === 'internalResults') && member) return this.#watched(member);
        if (typeof member !== 'function') return member;
        return (...args: unknown[]) => {
          const result = member.apply(target, args);
          if (result instanceof Promise) {
            this.#diskCalls.add(result);
            const forget = () => this.#diskCalls.delete(result);
            result.then(forget, forget);
          }
          return result;
        };
      },
    });
  }
}
