import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { freeAddresses } from '../../../src/cli/demo/addresses.ts';
import { Worker } from '../../support/worker.ts';
import type { Load, Order } from './load.ts';
import type { PeerCalls } from './raftbeat-peer.ts';

const PEER = fileURLToPath(new URL('registry/raftbeat-peer.mjs', import.meta.url));
const POLL_MS = 5;

type TransportName = 'http' | 'websocket';

export interface Peer {
  readonly ip: string;
  worker: Worker<PeerCalls>;
}

/** Three raftbeat nodes, each in its own process. */
export class RaftbeatCluster {
  readonly #directory: string;
  readonly #execArgv: readonly string[];
  readonly #transport: TransportName;
  readonly #release: string;
  readonly #peers: Peer[] = [];
  #members = '';

  /**
   * @param execArgv Command-line options for `node` in each process.
   * @param release The folder of a release to run instead of the current source.
   */
  constructor(
    directory: string,
    execArgv: readonly string[] = [],
    transport: TransportName = 'http',
    release = '',
  ) {
    this.#directory = directory;
    this.#execArgv = execArgv;
    this.#transport = transport;
    this.#release = release;
  }

  /** Starts three nodes with empty stores, and resolves when each knows the leader. */
  async start(): Promise<void> {
    const ips = await freeAddresses(3);
    this.#members = ips.join(',');
    await Promise.all(ips.map((ip) => this.#add(ip, this.#members)));
    await until(async () => {
      const known = await Promise.all(this.#peers.map(({ worker }) => worker.ask('knowsLeader')));
      return known.every(Boolean);
    });
  }

  /** Returns the leader or a follower. */
  async find({ leads }: { readonly leads: boolean }): Promise<Peer> {
    let found: Peer | undefined;
    await until(async () => {
      const answers = await Promise.all(this.#peers.map(({ worker }) => worker.ask('leads')));
      const anyLeads = answers.some(Boolean);
      found = this.#peers.find((_, at) => answers[at] === leads);
      return anyLeads && found !== undefined;
    });
    return found as Peer;
  }

  /** Runs a load test inside the process of the leader or of a follower. */
  async load(at: 'leader' | 'follower', order: Order): Promise<Load> {
    const { worker } = await this.find({ leads: at === 'leader' });
    return worker.ask('load', order);
  }

  /** Kills a follower, which stays in the member list. */
  async killFollower(): Promise<void> {
    const follower = await this.find({ leads: false });
    this.#peers.splice(this.#peers.indexOf(follower), 1);
    await follower.worker.killed();
  }

  /** Starts an empty peer that is not a member yet. */
  async joiner(): Promise<Peer> {
    const [ip = ''] = await freeAddresses(1);
    return this.#add(ip, '');
  }

  /** Starts a new process for a peer whose process was killed. */
  async restart(peer: Peer): Promise<void> {
    peer.worker = this.#newWorker(peer.ip, this.#members);
    await peer.worker.ask('start');
  }

  async end(): Promise<void> {
    await Promise.all(this.#peers.map(({ worker }) => worker.end()));
  }

  kill(): void {
    for (const { worker } of this.#peers) worker.kill();
  }

  async #add(ip: string, members: string): Promise<Peer> {
    const peer = { ip, worker: this.#newWorker(ip, members) };
    this.#peers.push(peer);
    await peer.worker.ask('start');
    return peer;
  }

  #newWorker(ip: string, members: string): Worker<PeerCalls> {
    return new Worker<PeerCalls>(
      PEER,
      [ip, members, this.#directory, this.#transport, this.#release],
      this.#execArgv,
    );
  }
}

/** Polls until the callback returns true. */
export async function until(look: () => Promise<boolean>): Promise<void> {
  while (!(await look())) await delay(POLL_MS);
}
