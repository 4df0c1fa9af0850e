import { type ChildProcess, fork } from 'node:child_process';
import { on, once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import type { PeerSnapshot } from 'raftbeat';
import { freeAddresses } from '../../support/ports.ts';
import { until } from '../../support/runs.ts';

export type Kind = 'original' | 'raftbeat';
export const META = 'com.alibaba.nacos.naming.domains.meta.public##';

/** The request timeout. */
const REQUEST_TIMEOUT_MS = 10_000;
/**
 * The stores are on a RAM disk if possible, so that concurrent writes are sent in quick succession and can be
 * reordered.
 */
const DISKS = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();

/** A cluster of raftbeat nodes and emulated Nacos peers, each with its own process and store. */
export class MixedCluster implements AsyncDisposable {
  readonly ips: readonly string[];
  readonly warnings: string[] = [];
  readonly #kinds: ReadonlyMap<string, Kind>;
  readonly #folder = mkdtempSync(join(DISKS, 'raftbeat-nacos-'));
  readonly #running = new Map<string, ChildProcess>();

  private constructor(ips: readonly string[], kinds: readonly Kind[]) {
    this.ips = ips;
    this.#kinds = new Map(ips.map((ip, at) => [ip, kinds[at] as Kind]));
  }

  static async of(...kinds: readonly Kind[]): Promise<MixedCluster> {
    return new MixedCluster(await freeAddresses(kinds.length), kinds);
  }

  get live(): readonly string[] {
    return [...this.#running.keys()];
  }

  kindOf(ip: string): Kind {
    return this.#kinds.get(ip) as Kind;
  }

  async start(...ips: readonly string[]): Promise<void> {
    await Promise.all(
      ips.map(async (ip) => {
        const program = fileURLToPath(new URL(`${this.kindOf(ip)}.ts`, import.meta.url));
        const child = fork(program, [ip, this.ips.join(), this.#diskOf(ip)]);
        this.#running.set(ip, child);
        child.on('message', (message: string | { warning: { code: string } }) => {
          if (typeof message === 'object') this.warnings.push(message.warning.code);
        });
        await once(child, 'message');
      }),
    );
  }

  async kill(ip: string): Promise<void> {
    const child = this.#running.get(ip);
    this.#running.delete(ip);
    child?.kill('SIGKILL');
    if (child?.exitCode === null && child.signalCode === null) await once(child, 'exit');
  }

  /** Kills the node `ip` and deletes its store. */
  async killAndWipe(ip: string): Promise<void> {
    await this.kill(ip);
    rmSync(this.#diskOf(ip), { recursive: true, force: true });
  }

  /** Publishes a service through `ip`. Throws on an error response. */
  async publish(ip: string, key: string, value: unknown): Promise<void> {
    const body = JSON.stringify({ key, value });
    const response = await this.#ask(ip, 'datum', { method: 'POST', body });
    const text = await response.text();
    if (!response.ok) throw new Error(`${response.status} ${text}`);
  }

  /** Calls `raft.nacos.publish` on the raftbeat node `ip`. */
  async callPublish(ip: string, key: string, value: unknown): Promise<void> {
    const child = this.#running.get(ip) as ChildProcess;
    child.send({ key, value });
    for await (const [message] of on(child, 'message', { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) })) {
      if (message === 'published') return;
      if (typeof message === 'string') throw new Error(message);
    }
  }

  /** Returns the addresses that the Nacos peer `ip` lists for the service `NAMESPACE##NAME`. */
  async instances(ip: string, service: string): Promise<unknown> {
    return (await this.#ask(ip, `instances?service=${encodeURIComponent(service)}`)).json();
  }

  /** Returns the value of each key on the node `ip`, with null for a missing key. */
  async values(ip: string, keys: readonly string[]): Promise<readonly unknown[]> {
    const values: unknown[] = [];
    for (let at = 0; at < keys.length; at += 20) {
      const batch = encodeURIComponent(keys.slice(at, at + 20).join());
      const datums = await (await this.#ask(ip, `datum?keys=${batch}`)).json();
      values.push(...(datums as ({ value: unknown } | null)[]).map((datum) => datum?.value ?? null));
    }
    return values;
  }

  async peer(ip: string): Promise<PeerSnapshot> {
    return (await (await this.#ask(ip, 'peer')).json()) as PeerSnapshot;
  }

  /** Waits until all live nodes agree on a leader. */
  async leader(): Promise<string> {
    let leaders: readonly (string | null)[] = [];
    return until(
      async () => {
        leaders = await Promise.all(this.live.map((ip) => this.#leaderOf(ip).catch(() => null)));
        const [leader = null] = leaders;
        return leader !== null && new Set(leaders).size === 1 && this.live.includes(leader) && leader;
      },
      () => `one leader, not ${leaders}`,
    );
  }

  /** Kills and restarts leaders until one of the given kind is elected. */
  async leaderOf(kind: Kind): Promise<string> {
    for (;;) {
      const leader = await this.leader();
      if (this.kindOf(leader) === kind) return leader;
      await this.kill(leader);
      await this.leader();
      await this.start(leader);
    }
  }

  /**
   * Waits until the values of `keys` converge, and returns them. Also waits until no follower has a higher
   * term than the leader, because such a follower could be elected with older data.
   */
  settled(keys: readonly string[]): Promise<readonly unknown[]> {
    let seen = '';
    return until(
      async () => {
        const peers = await Promise.all(this.ips.map((ip) => this.peer(ip)));
        const held = await Promise.all(this.ips.map((ip) => this.values(ip, keys)));
        const missing = held.map((values) => values.filter((value) => value === null).length);
        seen = peers
          .map(({ ip, state, term }, at) => `${this.kindOf(ip)} ${state} ${term} lacks ${missing[at]}`)
          .join(', ');
        const leaders = peers.filter(({ state }) => state === 'LEADER');
        const highest = Math.max(...peers.map(({ term }) => term));
        const isSame = held.every((values) => isDeepStrictEqual(values, held[0]));
        return isSame && leaders.length === 1 && leaders[0]?.term === highest && (held[0] ?? null);
      },
      () => `peers that agree: ${seen}`,
    );
  }

  /** Returns the difference between the highest and the lowest term. */
  async termGap(): Promise<number> {
    const terms = await Promise.all(this.ips.map(async (ip) => (await this.peer(ip)).term));
    return Math.max(...terms) - Math.min(...terms);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.live.map((ip) => this.kill(ip)));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Returns the leader that `ip` follows. */
  async #leaderOf(ip: string): Promise<string | null> {
    const { leader } = (await (await this.#ask(ip, 'leader')).json()) as { leader: string };
    return (JSON.parse(leader) as PeerSnapshot | null)?.ip ?? null;
  }

  #diskOf(ip: string): string {
    return join(this.#folder, ip.replace(':', '-'));
  }

  #ask(ip: string, path: string, init: RequestInit = {}): Promise<Response> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    return fetch(`http://${ip}/nacos/v1/ns/raft/${path}`, { ...init, signal });
  }
}
