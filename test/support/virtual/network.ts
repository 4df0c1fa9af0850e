import {
  RaftError,
  type RaftRequest,
  type Receive,
  type RequestOptions,
  type Transport,
} from '../../../src/index.ts';
import { LATENCY } from '../constants.ts';
import { clone } from './clone.ts';
import { type Fault, failing } from './fault.ts';
import type { VirtualProcess, World } from './time.ts';

/** How the network treats a request. */
export type Treatment =
  /** Delivers the request `times` times. Each reply passes through `alter` and takes `replyMs` to arrive. */
  | {
      readonly does: 'carry';
      readonly times?: number;
      readonly replyMs?: number;
      readonly alter?: (reply: unknown) => unknown;
    }
  /** Drops the request. */
  | { readonly does: 'lose' }
  /** Delivers the request and drops the reply. */
  | { readonly does: 'loseReply' }
  /** Delays the request until the test calls `Network.release`. */
  | { readonly does: 'hold' }
  /** Returns `reply` without delivering the request. */
  | { readonly does: 'answer'; readonly reply: unknown; readonly replyMs?: number }
  | { readonly does: 'reject'; readonly cause: unknown }
  | { readonly does: 'throw'; readonly cause: unknown };

export type Treat = (from: string, to: string, request: RaftRequest) => Treatment | null;

type Carry = Extract<Treatment, { does: 'carry' }>;

export const CARRY: Carry = { does: 'carry' };
export const LOSE: Treatment = { does: 'lose' };
export const HOLD: Treatment = { does: 'hold' };

export interface Sent {
  readonly at: number;
  readonly from: string;
  readonly to: string;
  readonly request: RaftRequest;
  readonly signal: AbortSignal;
}

export interface Answered {
  readonly at: number;
  readonly from: string;
  readonly to: string;
  readonly request: RaftRequest;
  readonly reply: unknown;
}

/** A scriptable network. By default it delivers every request unchanged. */
export class Network {
  readonly world: World;
  /** Every request to another node, in the order in which it was passed to a transport. */
  readonly sent: Sent[] = [];
  /** Every reply, in the order in which it was produced. */
  readonly answered: Answered[] = [];
  /** Called whenever the node `ip` sends a request or a reply. */
  onLeaving: (ip: string, request: RaftRequest, reply: unknown) => void = () => {};
  readonly #serving = new Map<string, { readonly host: VirtualProcess; readonly receive: Receive }>();
  readonly #treats: Treat[] = [];
  /** One error per address, because capturing a stack trace for each request is slow. */
  readonly #refusals = new Map<string, RaftError>();
  #held: (() => void)[] = [];

  constructor(world: World) {
    this.world = world;
  }

  /** Adds a rule that takes precedence over earlier ones. Returns a function that removes it. */
  treat(treat: Treat): () => void {
    this.#treats.unshift(treat);
    return () => {
      this.#treats.splice(this.#treats.indexOf(treat), 1);
    };
  }

  /** Like `treat`, but applies the rule only to requests of one type. */
  treatType(type: RaftRequest['type'], treat: Treat): () => void {
    return this.treat((from, to, request) => (request.type === type ? treat(from, to, request) : null));
  }

  /** Partitions `ip` from all other nodes. Returns a function that heals the partition. */
  isolate(ip: string): () => void {
    return this.treat((from, to) => (from === ip || to === ip ? LOSE : null));
  }

  /** Delivers all requests that a `hold` rule has delayed. */
  release(): void {
    for (const go of this.#held.splice(0)) go();
  }

  attach(ip: string, host: VirtualProcess, receive: Receive): void {
    this.#serving.set(ip, { host, receive });
  }

  detach(ip: string): void {
    this.#serving.delete(ip);
  }

  serves(ip: string): boolean {
    return this.#serving.has(ip);
  }

  /**
   * Delivers `request` to the node `to` immediately, bypassing the network's rules, and returns the reply.
   */
  receive(to: string, request: unknown, gone?: AbortSignal): Promise<unknown> {
    const serving = this.#serving.get(to);
    if (serving === undefined) throw new Error(`${to} does not serve`);
    return serving.receive(request, 'test', gone);
  }

  request(
    from: string,
    host: VirtualProcess,
    to: string,
    request: RaftRequest,
    signal: AbortSignal,
  ): Promise<unknown> {
    // A node sends probes to its own id to detect a duplicate node id. Do not record these probes.
    if (from !== to) this.sent.push({ at: this.world.now, from, to, request, signal });
    this.onLeaving(from, request, undefined);
    const treatment = this.#treats.map((treat) => treat(from, to, request)).find((t) => t !== null) ?? CARRY;
    if (treatment.does === 'throw') throw treatment.cause;
    return new Promise((resolve, reject) => {
      const back = (run: () => void, ms = LATENCY): void => host.post(this.world.now + ms, run);
      if (treatment.does === 'reject') back(() => reject(treatment.cause));
      else if (treatment.does === 'answer') back(() => resolve(treatment.reply), treatment.replyMs);
      else if (treatment.does === 'hold')
        this.#held.push(() => this.#carry(from, to, request, CARRY, back, resolve, reject));
      else if (treatment.does === 'loseReply')
        this.#carry(
          from,
          to,
          request,
          CARRY,
          () => {},
          () => {},
          () => {},
        );
      else if (treatment.does === 'carry') this.#carry(from, to, request, treatment, back, resolve, reject);
    });
  }

  #carry(
    from: string,
    to: string,
    request: RaftRequest,
    { times = 1, replyMs = LATENCY, alter = (reply) => reply }: Carry,
    back: (run: () => void, ms?: number) => void,
    resolve: (reply: unknown) => void,
    reject: (cause: unknown) => void,
  ): void {
    const copy = clone(request);
    const serving = this.#serving.get(to);
    if (serving === undefined) {
      const refusal = this.#refusals.get(to) ?? new RaftError('UNREACHABLE', `no node is listening at ${to}`);
      this.#refusals.set(to, refusal);
      back(() => reject(refusal));
      return;
    }
    for (let time = 0; time < times; time++) {
      serving.host.post(this.world.now + LATENCY, () => {
        void serving.receive(copy, from).then((reply) => {
          this.answered.push({ at: this.world.now, from: to, to: from, request, reply });
          this.onLeaving(to, request, reply);
          const answer = alter(clone(reply));
          back(() => resolve(answer), replyMs);
        });
      });
    }
  }
}

/** A transport on a `Network` that can be made to fail. */
export class TestTransport implements Transport {
  readonly inProcess = true;
  startFault: Fault | null = null;
  stopFault: Fault | null = null;
  starts = 0;
  stops = 0;
  /**
   * The node's handler for inbound requests. It is kept after `stop()`, so that tests can call a stopped
   * node.
   */
  receive: Receive | null = null;
  /** If set, `start()` waits for this promise. */
  startGate: Promise<void> | null = null;
  readonly #network: Network;
  readonly #host: VirtualProcess;
  #local = '';

  constructor(network: Network, host: VirtualProcess) {
    this.#network = network;
    this.#host = host;
  }

  get isServing(): boolean {
    return this.#network.serves(this.#local);
  }

  start(local: string, receive: Receive): Promise<void> {
    this.starts++;
    if (this.startFault !== null) return failing(this.startFault);
    this.#local = local;
    this.receive = receive;
    this.#network.attach(local, this.#host, receive);
    return this.startGate ?? Promise.resolve();
  }

  request(to: string, request: RaftRequest, { signal }: RequestOptions): Promise<unknown> {
    return this.#network.request(this.#local, this.#host, to, request, signal);
  }

  stop(): Promise<void> {
    this.stops++;
    this.#network.detach(this.#local);
    return this.stopFault === null ? Promise.resolve() : failing(this.stopFault);
  }
}
