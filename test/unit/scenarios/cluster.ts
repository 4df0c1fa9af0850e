import { RaftError, type RaftReply, type RaftRequest } from 'raftbeat';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { L, LATENCY } from '../../support/core/cluster.ts';
import { deliverReply, deliverRequest, forwardedWrites } from '../../support/core/delivery.ts';
import { Log } from './log.ts';
import { Process, type Setup } from './process.ts';
import { answerText, type Kind, kindOf, msText, requestText } from './text.ts';

/** Executes one scenario command. */
export type Command = (cluster: ScenarioCluster, words: readonly string[]) => void;

/** A message in flight. */
export interface Mail {
  /** The delivery time, or Infinity if the `hold` command has delayed the message. */
  at: number;
  readonly from: string;
  readonly to: string;
  readonly kind: Kind;
  readonly isAnswer: boolean;
  readonly text: string;
  readonly deliver: () => void;
}

/** Selects the messages that match every given field. */
export interface Filter {
  readonly from?: string;
  readonly to?: string;
  readonly kind?: string;
  readonly isAnswer?: boolean;
}

export function fits(filter: Filter, mail: Pick<Mail, 'from' | 'to' | 'kind' | 'isAnswer'>): boolean {
  return (['from', 'to', 'kind', 'isAnswer'] as const).every(
    (key) => filter[key] === undefined || filter[key] === mail[key],
  );
}

/** Holds a scenario's nodes, network, virtual clock and transcript. */
export class ScenarioCluster {
  now = 0;
  readonly log = new Log();
  readonly processes = new Map<string, Process>();
  readonly cuts = new Set<string>();
  readonly holds: Filter[] = [];
  /** In-flight messages, oldest first. */
  mail: Mail[] = [];
  /** Delivered messages, oldest first, kept for redelivery. */
  readonly arrived: Mail[] = [];
  readonly setup: Setup;
  readonly #winners = new Map<number, string>();
  readonly #alarms: { at: number; ring: () => void }[] = [];
  #started = 0;
  #leaders = '';

  constructor(setup: Setup) {
    this.setup = setup;
  }

  /** All node ids, including joiners. */
  get ips(): readonly string[] {
    return [...this.setup.members.map(({ ip }) => ip), ...this.setup.joiners];
  }

  say(text: string): void {
    this.log.say(`${msText(this.now)} ${text}`);
  }

  process(ip: string): Process {
    const process = this.processes.get(ip);
    if (process === undefined) throw new Error(`${ip} is not running`);
    return process;
  }

  start(ip: string, disk: Stored | null): void {
    const process = new Process(this, this.setup, ip, disk, ++this.#started);
    this.processes.set(ip, process);
    this.step(() => process.tick());
  }

  // ---- Time

  /** Advances time by `ms`. Messages take precedence over timers that are due at the same time. */
  run(ms: number, until: () => boolean = () => false): void {
    const end = this.now + ms;
    let left = MAX_STEPS;
    for (let next = this.#next(); next.at <= end && !until(); next = this.#next()) {
      if (left-- === 0) throw new Error(`time stands still at ${this.now}`);
      this.now = Math.max(this.now, next.at);
      this.step(next.happen);
    }
    if (!until()) this.now = end;
    this.#checkLeaders();
  }

  /** Runs one event, and logs any resulting change of leadership. */
  step(happen: () => void): void {
    this.log.group(() => {
      happen();
      this.#checkLeaders();
    });
  }

  #next(): { readonly at: number; readonly happen: () => void } {
    const mail = this.mail.reduce<Mail | null>((a, b) => (a === null || b.at < a.at ? b : a), null);
    const alarms = [
      ...[...this.processes.values()].map((process) => ({ at: process.due, happen: () => process.tick() })),
      ...this.#alarms.map(({ at, ring }) => ({ at, happen: ring })),
    ];
    const alarm = alarms.reduce((a, b) => (b.at < a.at ? b : a), NEVER);
    if (mail === null || alarm.at < mail.at) return alarm;
    return { at: mail.at, happen: () => this.arrive(mail) };
  }

  // ---- Messages

  send(from: Process, to: readonly string[], request: RaftRequest): void {
    const kind = kindOf(request);
    const text = requestText(request);
    const isLost = (ip: string): boolean => this.cuts.has(`${from.ip}->${ip}`);
    this.#sent(from.ip, to, kind, text, to.filter(isLost));
    for (const ip of to.filter((ip) => !isLost(ip))) {
      this.post({
        from: from.ip,
        to: ip,
        kind,
        isAnswer: false,
        text,
        deliver: () => this.#receive(from, ip, request),
      });
    }
    if (kind === 'peer') for (const ip of to) this.#awaitPeer(from, ip, request);
  }

  post(mail: Omit<Mail, 'at'>): void {
    const isHeld = this.holds.some((filter) => fits(filter, mail));
    this.mail.push({ ...mail, at: isHeld ? Number.POSITIVE_INFINITY : this.now + LATENCY });
  }

  arrive(mail: Mail): void {
    this.mail = this.mail.filter((other) => other !== mail);
    this.arrived.push(mail);
    this.step(mail.deliver);
  }

  #sent(from: string, to: readonly string[], kind: Kind, text: string, lost: readonly string[]): void {
    if (kind === 'beat') this.log.beat(from, text, 'sent', to);
    const loss = lost.length === 0 ? '' : ` (lost: ${lost.join(' ')})`;
    this.say(`${from} -> ${to.join(' ')} ${text}${loss}`);
  }

  #receive(sender: Process, to: string, request: RaftRequest): void {
    const process = this.processes.get(to);
    if (process === undefined) {
      this.say(`${to} is down: ${requestText(request)} of ${sender.ip}`);
      this.#answer(sender, to, request, new RaftError('UNREACHABLE', `${to} is down`));
      return;
    }
    this.deliverTo(process, sender.ip, request, (answer) => this.#answer(sender, to, request, answer));
  }

  /**
   * Delivers a request. The callback `then` gets the reply after the receiving node has saved the state that
   * the reply depends on.
   */
  deliverTo(
    process: Process,
    from: string,
    request: RaftRequest,
    then: (a: RaftReply | RaftError) => void,
  ): void {
    const text = requestText(request);
    if (request.type === 'beat') this.log.beat(from, text, 'heard', [process.ip]);
    const answered = (answer: RaftReply | RaftError): void => {
      if (answer instanceof RaftError) this.log.notable();
      const isLost = this.cuts.has(`${process.ip}->${from}`);
      this.say(`${process.ip} -> ${from} ${answerText(request, answer)}${isLost ? ' (lost)' : ''}`);
      if (!isLost) then(answer);
    };
    const head = `<- ${from} ${text}`;
    if (request.type === 'writes') {
      const writes = forwardedWrites(request).map((write) => ({ ...write, id: process.newCall(answered) }));
      process.give(head, (core, now) => core.write(writes, now));
    } else process.give(head, (core, now) => deliverRequest(core, request, now), answered);
  }

  #answer(sender: Process, from: string, request: RaftRequest, answer: RaftReply | RaftError): void {
    const text = answerText(request, answer);
    const deliver = (): void => {
      if (this.processes.get(sender.ip) !== sender) {
        this.say(`${sender.ip} <- ${from} ${text}: the requester has exited`);
        return;
      }
      this.#answered.add(request);
      if (request.type === 'beat' && !(answer instanceof RaftError)) {
        this.log.beat(sender.ip, requestText(request), 'answered', [from]);
      }
      sender.give(`<- ${from} ${text}`, (core, now) => deliverReply(core, from, request, answer, now));
    };
    this.post({ from, to: sender.ip, kind: kindOf(request), isAnswer: true, text, deliver });
  }

  readonly #answered = new WeakSet<RaftRequest>();

  /**
   * Starts the timeout for a request that asks for a peer's state. If no reply arrives in time, the sender's
   * core is told that the request failed. Other request types have no such timeout here, because the core
   * does not need to know when they are lost.
   */
  #awaitPeer(sender: Process, to: string, request: RaftRequest): void {
    const ring = (): void => {
      this.#alarms.splice(this.#alarms.indexOf(alarm), 1);
      if (this.#answered.has(request) || this.processes.get(sender.ip) !== sender) return;
      const error = new RaftError('TIMEOUT', `no answer of ${to}`);
      sender.give(`times out waiting for ${to}: peer`, (core, now) =>
        core.requestFailed(to, request, error, now),
      );
    };
    const alarm = { at: this.now + L / 2, ring };
    this.#alarms.push(alarm);
  }

  // ---- Invariants

  won(ip: string, term: number): void {
    const other = this.#winners.get(term);
    if (other !== undefined && other !== ip) this.say(`!! S1: ${other} and ${ip} won t${term}`);
    this.#winners.set(term, ip);
  }

  /** The unpaused nodes on which `isLeader` is true. */
  get leaders(): readonly string[] {
    return [...this.processes.values()]
      .filter(({ leads, isStalled }) => leads && !isStalled)
      .map(({ ip }) => ip);
  }

  #checkLeaders(): void {
    for (const process of this.processes.values()) {
      // A paused process cannot act as the leader, so this check skips it until it resumes.
      if (process.isStalled) continue;
      const leads = process.core.isLeader(process.now);
      if (leads === process.leads) continue;
      process.leads = leads;
      this.say(
        leads
          ? `${process.ip} LEADS t${process.core.peers.self.term}`
          : `${process.ip} is no longer the leader`,
      );
    }
    const leaders = this.leaders.join(' and ');
    if (this.leaders.length > 1 && leaders !== this.#leaders) this.say(`!! S2: ${leaders} lead at once`);
    this.#leaders = leaders;
  }
}

/** The step limit that detects an endless loop. No command needs this many steps. */
const MAX_STEPS = 10_000;

const NEVER = { at: Number.POSITIVE_INFINITY, happen: () => {} };
