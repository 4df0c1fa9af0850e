import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { freeAddresses } from '../../support/ports.js';
import { Worker } from '../../support/worker.js';
import type { TransportName } from '../chaos/settings.js';
import { until } from '../chaos/until.js';
import type { Held, MemberCalls } from './member.js';

/** Otherwise V8 keeps optimizing rarely used functions for hours, and the generated code looks like a leak. */
const FLAGS = ['--expose-gc', '--no-opt', '--no-sparkplug', '--no-flush-bytecode'];
/** Generous, so that other load on the machine cannot abort a long run. */
const PATIENCE_MS = 900_000;
/** Longer than the election timeout. */
const PAUSE_MS = 2_500;

interface Member {
  readonly ip: string;
  readonly directory: string;
  worker: Worker<MemberCalls>;
}

/** The memory and handles of a member, and the size of its files. */
export type Size = Held & { readonly files: number };

/** Three nodes that take turns as leader. Only the third is ever killed. */
export class SoakCluster {
  readonly #program: string;
  readonly #transport: TransportName;
  readonly #members: readonly [Member, Member, Member];
  #disturbances = 0;

  private constructor(program: string, transport: TransportName, members: readonly [Member, Member, Member]) {
    this.#program = program;
    this.#transport = transport;
    this.#members = members;
  }

  static async start(program: string, directory: string, transport: TransportName): Promise<SoakCluster> {
    const ips = await freeAddresses(3);
    const launch = (ip: string, at: number): Member => {
      const own = join(directory, `${transport}-${at}`);
      mkdirSync(own);
      return { ip, directory: own, worker: newWorker(program, ip, ips, own, transport) };
    };
    const [a = '', b = '', c = ''] = ips;
    const trio = new SoakCluster(program, transport, [launch(a, 0), launch(b, 1), launch(c, 2)]);
    await trio.#all((worker) => worker.ask('start'));
    await trio.#agree();
    await trio.#all((worker) => worker.ask('work'));
    return trio;
  }

  /** Applies the next disturbance and waits for an agreed leader. */
  async disturb(): Promise<void> {
    const [, , mortal] = this.#members;
    const leader = await this.#leader();
    const kinds = [
      () => leader.worker.ask('resign').catch(() => {}),
      () => leader.worker.ask('restart'),
      () => this.#pause(leader),
      () => this.#kill(mortal),
      async () => {
        await this.#handTo(mortal);
        await this.#kill(mortal);
      },
    ];
    await kinds[this.#disturbances++ % kinds.length]?.();
    await this.#agree();
  }

  /** Measures each long-lived node while it is the idle leader, when its memory use is lowest. */
  async sizes(): Promise<{
    readonly sizes: readonly Size[];
    readonly written: number;
    readonly term: number;
  }> {
    const [first, second] = this.#members;
    const written = await this.#all((worker) => worker.ask('rest'));
    const sizes: Size[] = [];
    for (const member of [first, second]) {
      await this.#handTo(member);
      sizes.push({ ...(await member.worker.ask('held')), files: bytesIn(member.directory) });
    }
    const { term } = await first.worker.ask('state');
    await this.#all((worker) => worker.ask('work'));
    return { sizes, written: written.reduce((sum, each) => sum + each, 0), term };
  }

  async end(): Promise<void> {
    await this.#all((worker) => worker.killed());
  }

  /** Makes `member` lead. */
  async #handTo(member: Member): Promise<void> {
    await until(
      `${member.ip} leads`,
      async () => {
        const leader = await this.#leader();
        if (leader === member) return true;
        await leader.worker.ask('resign', member.ip);
        return false;
      },
      PATIENCE_MS,
    );
    await this.#agree();
  }

  async #kill(member: Member): Promise<void> {
    await member.worker.killed();
    const ips = this.#members.map(({ ip }) => ip);
    member.worker = newWorker(this.#program, member.ip, ips, member.directory, this.#transport);
    await member.worker.ask('start');
    await member.worker.ask('work');
  }

  async #pause({ worker }: Member): Promise<void> {
    process.kill(worker.pid, 'SIGSTOP');
    await delay(PAUSE_MS);
    process.kill(worker.pid, 'SIGCONT');
  }

  async #leader(): Promise<Member> {
    let found: Member | undefined;
    await until(
      'there is a leader',
      async () => {
        const leads = await this.#all((worker) => worker.ask('leads'));
        found = this.#members[leads.indexOf(true)];
        return found !== undefined;
      },
      PATIENCE_MS,
    );
    return found as Member;
  }

  async #agree(): Promise<void> {
    await until(
      'all know one leader',
      async () => {
        const [first, ...others] = await this.#all((worker) => worker.ask('state'));
        return first?.leader !== null && others.every(({ leader }) => leader === first?.leader);
      },
      PATIENCE_MS,
    );
  }

  #all<T>(ask: (worker: Worker<MemberCalls>) => Promise<T>): Promise<T[]> {
    return Promise.all(this.#members.map(({ worker }) => ask(worker)));
  }
}

function newWorker(
  program: string,
  ip: string,
  ips: readonly string[],
  directory: string,
  transport: TransportName,
): Worker<MemberCalls> {
  const worker = new Worker<MemberCalls>(program, [ip, ips.join(), directory, transport], FLAGS);
  void worker.ended().then((how) => {
    if (how !== 'SIGKILL') console.error(`${transport}, ${ip}: exited unexpectedly with ${how}`);
  });
  return worker;
}

/** A temporary file may be renamed away during the scan. */
function bytesIn(directory: string): number {
  const sizes = readdirSync(directory).map(
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}
