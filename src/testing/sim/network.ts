import type { RaftRequest } from '../../core/messages.ts';
import type { Receive } from '../../runtime/transport.ts';
import type { RaftReply } from '../../wire/replies.ts';
import type { LinkWeather } from './faults.ts';
import { SimRandom } from './random.ts';
import type { SimRuntime } from './runtime.ts';
import type { Work } from './scheduler.ts';
import type { Process, SimState } from './state.ts';
import type { TermAndVote } from './term-checker.ts';

/**
 * The arrival of a message. `order` ranks messages that have the same arrival time, because a stalled process
 * reads its whole backlog at once.
 */
export interface Arrival {
  readonly at: number;
  readonly order: number;
  /** For each group, the term and vote that the receiving host had last sent when this message arrived. */
  lastSent?: ReadonlyMap<string, TermAndVote | null>;
}

/** A message in transit. */
export interface Flight {
  readonly number: number;
  readonly from: string;
  readonly to: string;
  /** The request or reply, or null for a "connection refused" error. */
  readonly message: RaftRequest | RaftReply | null;
  readonly sentAt: number;
  /**
   * The arrival time, which a caller may postpone while the message is in flight. Infinity means that the
   * message is lost.
   */
  arrivesAt: number;
}

/** Observes messages as they are sent and delivered. */
export interface NetworkListener {
  onRequestSent(from: Process, to: string, request: RaftRequest): void;
  /** Called when a request arrives. May return a check, which runs after the request has been handled. */
  onRequestReceived(at: Process, request: RaftRequest, arrival: Arrival): (() => void) | null;
  onReplySent(from: Process, request: RaftRequest, reply: RaftReply, arrival: Arrival): void;
  onReplyReceived(by: string, to: Process, request: RaftRequest, reply: RaftReply): void;
  /** Called when a process (`at`) notices that a connection has closed because its peer (`other`) exited. */
  onDisconnected(at: Process, other: string, arrival: Arrival): void;
}

interface Served {
  readonly process: Process;
  readonly receive: Receive;
}

/** A pending request. */
interface Call {
  readonly from: Process;
  readonly request: RaftRequest;
  readonly resolve: (reply: unknown) => void;
  readonly reject: (cause: Error) => void;
}

/** A `hold` request, which stays open so that each process notices when the other process exits. */
interface HoldRequest {
  readonly call: Call;
  readonly at: Process;
  readonly gone: AbortController;
}

interface Link {
  readonly random: SimRandom;
  readonly weathers: Set<LinkWeather>;
  /** For each type of request, a function that sends the latest one again. */
  readonly resend: Partial<Record<RaftRequest['type'], () => void>>;
}

/**
 * A simulated network with independent faults on each directed link. Messages are passed by reference, which
 * is safe because receivers decode them into new objects.
 */
export class SimNetwork {
  /** Called for every message that is sent, including lost ones. */
  onFlight: (flight: Flight) => void = () => {};
  readonly #state: SimState;
  readonly #listener: NetworkListener;
  readonly #links = new Map<string, Link>();
  /** The processes that listen at each address. An address has two during a `clone` fault. */
  readonly #served = new Map<string, readonly Served[]>();
  readonly #holds = new Set<HoldRequest>();
  #arrivals = 0;
  #flights = 0;

  constructor(state: SimState, listener: NetworkListener) {
    this.#state = state;
    this.#listener = listener;
  }

  serve(process: Process, receive: Receive): void {
    this.#served.set(process.ip, [...this.#servedAt(process.ip), { process, receive }]);
  }

  request(from: Process, to: string, request: RaftRequest): Promise<unknown> {
    if (!from.runtime.isAlive) return Promise.reject(new Error('the process has ended'));
    this.#listener.onRequestSent(from, to, request);
    return new Promise((resolve, reject) => {
      const sentAt = this.#now;
      const send = (): void =>
        this.#send(from.ip, to, request, () => this.#arrive({ from, request, resolve, reject }, to, sentAt));
      this.#link(from.ip, to).resend[request.type] = send;
      send();
    });
  }

  /** Sends copies of the latest heartbeats and vote requests of `from`, at an interval, until the time `until`. */
  redeliver(from: string, everyMs: number, until: number): void {
    const { machines, scheduler } = this.#state;
    for (const { ip } of machines) {
      const { beat, beats, vote, groups } = this.#link(from, ip).resend;
      for (const send of [beat, beats, vote, groups])
        for (let at = this.#now + everyMs; send && at < until; at += everyMs) scheduler.at(at, send);
    }
  }

  /** Unregisters a process and closes its connections. */
  leave(runtime: SimRuntime): void {
    for (const hold of this.#holds)
      if (hold.call.from.runtime === runtime || hold.at.runtime === runtime)
        this.#closeConnection(hold, runtime);
    for (const [ip, all] of this.#served)
      this.#served.set(
        ip,
        all.filter(({ process }) => process.runtime !== runtime),
      );
  }

  /**
   * Applies network faults to one direction of a link until `removeWeather` is called with the same object.
   * Effects accumulate.
   */
  addWeather(from: string, to: string, weather: LinkWeather): void {
    this.#link(from, to).weathers.add(weather);
  }

  removeWeather(from: string, to: string, weather: LinkWeather): void {
    this.#link(from, to).weathers.delete(weather);
  }

  /** Delivers a forged request to every process that listens at `ip`. */
  inject(ip: string, request: RaftRequest, answered: (reply: RaftReply) => void): void {
    for (const { process, receive } of this.#servedAt(ip))
      this.#state.scheduler.after(0, () =>
        process.runtime.post(() => void receive(request, 'forged').then(answered)),
      );
  }

  get #now(): number {
    return this.#state.scheduler.now;
  }

  #arrive(call: Call, to: string, sentAt: number): Promise<void> | undefined {
    const { from, request, reject } = call;
    const served = this.#receiverAt(from.ip, to);
    if (served === null) {
      const refuse = (): void => {
        if (request.type === 'hold' && request.wait) this.#listener.onDisconnected(from, to, this.#arrival());
        reject(new Error(`connection refused by ${to}`));
      };
      this.#send(to, from.ip, null, () => from.runtime.post(refuse));
      return undefined;
    }
    const { process: at, receive } = served;
    return at.runtime.post(() => {
      if (this.#isTooOld(sentAt)) return undefined;
      const arrival = this.#arrival();
      const after = this.#listener.onRequestReceived(at, request, arrival);
      const hold = request.type === 'hold' ? { call, at, gone: new AbortController() } : undefined;
      if (hold !== undefined) this.#holds.add(hold);
      void receive(request, from.ip, hold?.gone.signal).then((reply) => {
        if (hold !== undefined) this.#holds.delete(hold);
        if (!at.runtime.isAlive) return;
        this.#listener.onReplySent(at, request, reply, arrival);
        this.#reply(at, call, reply);
      });
      return after;
    });
  }

  /**
   * Tells the surviving process that its peer has exited, unless a network partition separates the two
   * processes.
   */
  #closeConnection(hold: HoldRequest, gone: SimRuntime): void {
    this.#holds.delete(hold);
    const { call, at } = hold;
    const [dead, alive] = at.runtime === gone ? [at, call.from] : [call.from, at];
    const link = this.#link(dead.ip, alive.ip);
    if (isBlocked(link)) return;
    const notify = (): void => {
      this.#listener.onDisconnected(alive, dead.ip, this.#arrival());
      if (alive === at) hold.gone.abort();
      else call.reject(new Error('the connection was closed'));
    };
    this.#state.scheduler.after(this.#latencyMs(link), () => alive.runtime.post(notify));
  }

  #reply({ ip }: Process, { from: to, request, resolve }: Call, reply: RaftReply): void {
    const sentAt = this.#now;
    const deliver = (): void => {
      if (this.#isTooOld(sentAt)) return;
      this.#listener.onReplyReceived(ip, to, request, reply);
      const isStopping = 'code' in reply && reply.code === 'NOT_RUNNING';
      if (request.type === 'hold' && isStopping) this.#listener.onDisconnected(to, ip, this.#arrival());
      resolve(reply);
    };
    this.#send(ip, to.ip, reply, () => to.runtime.post(deliver));
  }

  #servedAt(ip: string): readonly Served[] {
    return this.#served.get(ip) ?? [];
  }

  /**
   * Returns the process that listens at the address `to`. If two processes share that address, picks one at
   * random.
   */
  #receiverAt(from: string, to: string): Served | null {
    const all = this.#servedAt(to);
    const choice = all.length < 2 ? 0 : this.#link(from, to).random.below(all.length);
    return all[choice] ?? null;
  }

  #arrival(): Arrival {
    this.#arrivals++;
    return { at: this.#now, order: this.#arrivals };
  }

  #isTooOld(sentAt: number): boolean {
    return this.#now - sentAt > this.#state.options.maxAgeMs;
  }

  #latencyMs({ random }: Link): number {
    return this.#state.options.latencyMs * (1 + 3 * random.next());
  }

  #send(from: string, to: string, message: Flight['message'], arrive: Work): void {
    const link = this.#link(from, to);
    for (const ms of isBlocked(link) ? [Infinity] : this.#delaysMs(link))
      this.#transmit(from, to, message, ms, arrive);
  }

  /** Returns the delay of each copy of a message. A lost message has a delay of Infinity. */
  #delaysMs(link: Link): readonly number[] {
    const { random, weathers } = link;
    const delayMs = this.#latencyMs(link);
    if (weathers.size === 0) return [delayMs];
    let copies = 1;
    let moreMs = 0;
    for (const { loss = 0, duplicate = 0, late = 0, jitterMs = 0 } of weathers) {
      if (random.chance(loss)) copies = 0;
      if (random.chance(duplicate)) copies *= 2;
      moreMs += random.next() * jitterMs;
      if (random.chance(late)) moreMs += Math.min(5 / random.next(), this.#state.options.maxAgeMs);
    }
    if (copies === 0) return [Infinity];
    return Array.from({ length: copies }, () => {
      const ms = delayMs + moreMs;
      moreMs += random.skewed(0.1, 300);
      return ms;
    });
  }

  #transmit(from: string, to: string, message: Flight['message'], ms: number, arrive: Work): void {
    this.#flights++;
    const flight = { number: this.#flights, from, to, message, sentAt: this.#now, arrivesAt: this.#now + ms };
    this.onFlight(flight);
    this.#scheduleArrival(flight, arrive);
  }

  #scheduleArrival(flight: Flight, arrive: Work): void {
    const { arrivesAt } = flight;
    if (arrivesAt === Infinity) return;
    this.#state.scheduler.at(arrivesAt, () =>
      flight.arrivesAt === arrivesAt ? arrive() : this.#scheduleArrival(flight, arrive),
    );
  }

  #link(from: string, to: string): Link {
    const name = `${from}>${to}`;
    const known = this.#links.get(name);
    if (known !== undefined) return known;
    const link = {
      random: new SimRandom(this.#state.options.seed, name),
      weathers: new Set<LinkWeather>(),
      resend: {},
    };
    this.#links.set(name, link);
    return link;
  }
}

function isBlocked({ weathers }: Link): boolean {
  for (const { loss } of weathers) if (loss === 1) return true;
  return false;
}
