import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { type EtcdUrls, etcdUrls, type Status, startEtcd, statusOf } from '../etcd.ts';
import type { Candidate, Failover } from './candidate.ts';
import { nowMs } from './watch.ts';

const POLL_MS = 5;
const CALM_MS = 300;

/** etcd's internal election, with its defaults: a 100 ms heartbeat and a 1 s election timeout. */
export class EtcdServers implements Candidate {
  readonly name = 'etcd 3.4 servers';
  readonly timeoutMs = 1_000;
  readonly #directory: string;
  readonly #count: number;
  #urls: EtcdUrls = { clients: [], peers: [] };
  #members: ChildProcess[] = [];

  constructor(directory: string, count = 3) {
    this.#directory = directory;
    this.#count = count;
  }

  get pids(): readonly number[] {
    return this.#members.map(({ pid }) => pid ?? Number.NaN);
  }

  /** The addresses for clients. */
  get clients(): readonly string[] {
    return this.#urls.clients;
  }

  async start(): Promise<void> {
    this.#urls = await etcdUrls(this.#count);
    this.#members = this.clients.map((_, at) => this.#startMember(at));
    await this.#agreed(this.clients.keys(), () => true);
  }

  async kill(): Promise<Failover> {
    const [before] = await this.#agreed(this.clients.keys(), () => true);
    await delay(CALM_MS + Math.random() * CALM_MS);
    const places = [...this.clients.keys()];
    const all = await Promise.all(places.map((at) => statusOf(this.clients[at] ?? '')));
    const place = all.findIndex((status) => status?.id === before?.leader);
    const victim = this.#members[place] as ChildProcess;
    const at = nowMs();
    victim.kill('SIGKILL');
    const isNew = ({ leader }: Status): boolean => leader !== before?.leader;
    const survivors = places.filter((other) => other !== place);
    const led = this.#agreed(survivors, (status) => isNew(status) && status.id === status.leader, true);
    const known = await this.#agreed(survivors, isNew).then(([status]) => ({ status, at: nowMs() }));
    const ledAt = await led.then(() => nowMs());
    if (victim.exitCode === null && victim.signalCode === null) await once(victim, 'exit');
    this.#members[place] = this.#startMember(place);
    const terms = (known.status?.term ?? 0) - (before?.term ?? 0);
    return { knownMs: known.at - at, ledMs: Math.min(ledAt, known.at) - at, terms };
  }

  async end(): Promise<void> {
    for (const member of this.#members) member.kill('SIGKILL');
  }

  #startMember(at: number): ChildProcess {
    return startEtcd(this.#directory, at, this.#urls.clients, this.#urls.peers);
  }

  /**
   * Polls the etcd members whose indexes are in `places`. Waits until every member knows a leader and its
   * status passes the predicate `holds`. If the `any` flag is set, one matching member is enough. Returns the
   * matching statuses.
   */
  async #agreed(
    places: Iterable<number>,
    holds: (status: Status) => boolean,
    any = false,
  ): Promise<readonly Status[]> {
    const asked = [...places];
    for (;;) {
      const all = await Promise.all(asked.map((at) => statusOf(this.clients[at] ?? '')));
      const good = all.filter((status) => status !== null && status.leader !== '0' && holds(status));
      if (good.length === asked.length || (any && good.length > 0)) return good as Status[];
      await delay(POLL_MS);
    }
  }
}
