import { setTimeout as delay } from 'node:timers/promises';
import { freeAddresses } from '../../support/ports.ts';
import { Worker } from '../../support/worker.ts';
import type { Candidate, Failover, Pause } from './candidate.ts';
import { stepEndMs } from './job.ts';
import type { MemberCalls } from './member.ts';
import { inTurn } from './turns.ts';
import { type Belief, nowMs } from './watch.ts';

/** The minimum period of stable leadership before each trial. */
const CALM_MS = 300;
/** How long to observe a paused process after it resumes. */
const WATCH_MS = 300;
/** A failover that takes longer is waiting for a timeout, so other candidates may use the machine meanwhile. */
const FAST_FAILOVER_MS = 80;

interface Member {
  readonly ip: string;
  worker: Worker<MemberCalls>;
}

/** An external coordination service, such as Redis or etcd. */
export interface Service {
  readonly options: object;
  readonly end: () => unknown;
}

export interface ProcessesOptions {
  readonly name: string;
  readonly timeoutMs: number;
  /**
   * The program that each process runs. Its arguments are the process's address, all addresses, the
   * directory, and `options`.
   */
  readonly program: URL;
  readonly directory: string;
  /** The number of processes. @default 3 */
  readonly count?: number;
  readonly options?: object;
  /** Starts the coordination service. The result includes extra settings that are added to `options`. */
  readonly service?: () => Promise<Service>;
  readonly resigns?: boolean;
  /** Whether the program has a `Job`, for trials with an uncaught error. */
  readonly crashes?: boolean;
  /** Command-line options for `node`. */
  readonly execArgv?: readonly string[];
}

/** Returns the URL of a bundled member program. */
export function program(name: string): URL {
  return new URL(`failover/${name}-member.mjs`, import.meta.url);
}

/** A set of processes that run the same program and elect a leader among themselves. */
export class Processes implements Candidate {
  readonly name: string;
  readonly timeoutMs: number;
  readonly resign?: () => Promise<Failover>;
  readonly crash?: () => Promise<number>;
  readonly #options: ProcessesOptions;
  #members: Member[] = [];
  #service: Service | null = null;

  constructor(options: ProcessesOptions) {
    this.name = options.name;
    this.timeoutMs = options.timeoutMs;
    this.#options = options;
    if (options.crashes === true) this.crash = () => this.#crash();
    if (options.resigns === true) this.resign = () => this.#resign();
  }

  get pids(): readonly number[] {
    return this.#members.map(({ worker }) => worker.pid);
  }

  async start(): Promise<void> {
    this.#service = (await this.#options.service?.()) ?? null;
    const ips = await freeAddresses(this.#options.count ?? 3);
    this.#members = ips.map((ip) => ({ ip, worker: this.#newWorker(ip, ips) }));
    await Promise.all(this.#members.map(({ worker }) => worker.ask('start')));
    await this.#leader();
  }

  async kill(): Promise<Failover> {
    const leader = await this.#calm(CALM_MS + Math.random() * this.timeoutMs);
    const { next } = await inTurn(async () => {
      const at = nowMs();
      leader.worker.kill();
      const next = this.#next(leader, at);
      await Promise.race([next, delay(FAST_FAILOVER_MS)]);
      return { next };
    });
    const failover = await next;
    await this.#restart(leader);
    return failover;
  }

  async pause(): Promise<Pause> {
    await this.#watch();
    const leader = await this.#calm();
    const { pid } = leader.worker;
    const at = nowMs();
    process.kill(pid, 'SIGSTOP');
    const failover = await Promise.race([this.#next(leader, at), delay(4 * this.timeoutMs, null)]);
    await delay(this.timeoutMs / 2);
    const awakeAt = nowMs();
    process.kill(pid, 'SIGCONT');
    await delay(WATCH_MS);
    const beliefs = await Promise.all(this.#members.map(({ worker }) => worker.ask('beliefsSince', awakeAt)));
    return { failover, overlapMs: overlapMs(beliefs) };
  }

  /** Returns the memory of each process, and the size of its messages. */
  atRest() {
    return Promise.all(this.#members.map(({ worker }) => worker.ask('atRest')));
  }

  async end(): Promise<void> {
    await Promise.all(this.#members.map(({ worker }) => worker.killed()));
    await this.#service?.end();
  }

  async #resign(): Promise<Failover> {
    const leader = await this.#calm();
    return inTurn(async () => this.#next(leader, await leader.worker.ask('resign')));
  }

  async #crash(): Promise<number> {
    // raftbeat does not hand over after a crash within one timeout of the election.
    const electedAt = await (await this.#leader()).worker.ask('leadsAfter', 0);
    const remainingMs = Math.max(0, electedAt + this.timeoutMs - nowMs());
    const leader = await this.#calm(remainingMs + this.#randomPhaseMs());
    const others = this.#members.filter((member) => member !== leader);
    const gapMs = await inTurn(async () => {
      const at = nowMs();
      await leader.worker.ask('crash');
      const startedAt = await Promise.any(others.map(({ worker }) => worker.ask('leadsAfter', at)));
      await leader.worker.ended();
      return startedAt - stepEndMs(this.#options.directory, leader.worker.pid);
    });
    await this.#restart(leader);
    return gapMs;
  }

  async #watch(): Promise<void> {
    await Promise.all(this.#members.map(({ worker }) => worker.ask('watch')));
  }

  async #restart(member: Member): Promise<void> {
    await member.worker.killed();
    await inTurn(() => {
      member.worker = this.#newWorker(
        member.ip,
        this.#members.map(({ ip }) => ip),
      );
      return member.worker.ask('leads');
    });
    await member.worker.ask('start');
  }

  /**
   * Waits for stable leadership, and returns the leader.
   *
   * @param waitMs a further wait. It must be random, so that trials cover the whole heartbeat interval
   */
  async #calm(waitMs: number = CALM_MS + this.#randomPhaseMs()): Promise<Member> {
    await this.#leader();
    // A job reports its own start, which saves the cost of polling.
    if (this.crash === undefined) await this.#watch();
    await Promise.all(this.#members.map(({ worker }) => worker.ask('isReady')));
    await delay(waitMs);
    return this.#leader();
  }

  /** No candidate's heartbeat interval exceeds a fifth of its timeout. */
  #randomPhaseMs(): number {
    return Math.random() * Math.max(CALM_MS, this.timeoutMs / 5);
  }

  /** Measures the delay from the time `at` until another process becomes the leader. */
  async #next(former: Member, at: number): Promise<Failover> {
    const others = this.#members.filter((member) => member !== former).map(({ worker }) => worker);
    const led = await Promise.any(others.map((worker) => worker.ask('leadsAfter', at)));
    const known = await Promise.all(others.map((worker) => worker.ask('knowsAfter', at)));
    const heard = known.filter((each) => each !== null);
    return {
      knownMs: heard.length < known.length ? null : Math.max(...heard.map((each) => each.at)) - at,
      ledMs: led - at,
      terms: heard[0]?.terms ?? null,
    };
  }

  async #leader(): Promise<Member> {
    for (;;) {
      const leads = await Promise.all(this.#members.map(({ worker }) => worker.ask('leads')));
      const leader = this.#members.find((_, at) => leads[at]);
      if (leader !== undefined) return leader;
      await delay(10);
    }
  }

  #newWorker(ip: string, ips: readonly string[]): Worker<MemberCalls> {
    const { program, directory, options = {}, execArgv } = this.#options;
    const given = JSON.stringify({ ...options, ...this.#service?.options });
    const args = [ip, ips.join(), directory, given];
    return new Worker<MemberCalls>(program.pathname, args, execArgv);
  }
}

/** Returns how long more than one process claimed leadership. */
export function overlapMs(beliefs: readonly (readonly Belief[])[]): number {
  const edges = beliefs
    .flat()
    .flatMap(({ from, to }) => [
      { at: from, by: 1 },
      { at: to, by: -1 },
    ])
    .toSorted((a, b) => a.at - b.at || a.by - b.by);
  let count = 0;
  let before = 0;
  let sum = 0;
  for (const { at, by } of edges) {
    if (count > 1) sum += at - before;
    count += by;
    before = at;
  }
  return sum;
}
