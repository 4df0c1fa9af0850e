import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { freeAddresses } from '../../support/ports.ts';
import { Worker } from '../../support/worker.ts';
import type { TransportName } from '../chaos/settings.ts';
import { until } from '../chaos/until.ts';
import type { MemberCalls, ResourceUsage } from './member.ts';

/**
 * Turns off V8's compilers. Otherwise V8 keeps optimizing rarely used functions for hours, and the generated
 * code looks like a leak.
 */
const FLAGS = ['--expose-gc', '--no-opt', '--no-sparkplug', '--no-flush-bytecode'];
/** The timeout is generous, so that other load on the machine cannot abort a long run. */
const TIMEOUT_MS = 900_000;
/** How long a leader is paused. This is longer than the election timeout. */
const PAUSE_MS = 2_500;

interface Member {
  readonly ip: string;
  readonly directory: string;
  worker: Worker<MemberCalls>;
}

/** The memory and handles of a member, and the size of its files. */
export type Size = ResourceUsage & { readonly files: number };

/** Three nodes that take turns as leader. Only the third node is ever killed. */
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
    const cluster = new SoakCluster(program, transport, [launch(a, 0), launch(b, 1), launch(c, 2)]);
    await cluster.#all((worker) => worker.ask('start'));
    await cluster.#waitForAgreement();
    await cluster.#all((worker) => worker.ask('startLoad'));
    return cluster;
  }

  /**
   * Applies the next disturbance (a resignation, restart, pause or crash), and waits until the nodes agree on
   * a leader.
   */
  async disturb(): Promise<void> {
    const [, , killable] = this.#members;
    const leader = await this.#leader();
    const kinds = [
      () => leader.worker.ask('resign').catch(() => {}),
      () => leader.worker.ask('restart'),
      () => this.#pause(leader),
      () => this.#kill(killable),
      async () => {
        await this.#transferTo(killable);
        await this.#kill(killable);
      },
    ];
    await kinds[this.#disturbances++ % kinds.length]?.();
    await this.#waitForAgreement();
  }

  /**
   * Measures the two nodes that are never killed. Each node is measured while it is the leader of an idle
   * cluster, because its memory use is lowest then.
   */
  async sizes(): Promise<{
    readonly sizes: readonly Size[];
    readonly written: number;
    readonly term: number;
  }> {
    const [first, second] = this.#members;
    const written = await this.#all((worker) => worker.ask('stopLoad'));
    const sizes: Size[] = [];
    for (const member of [first, second]) {
      await this.#transferTo(member);
      sizes.push({ ...(await member.worker.ask('usage')), files: bytesIn(member.directory) });
    }
    const { term } = await first.worker.ask('state');
    await this.#all((worker) => worker.ask('startLoad'));
    return { sizes, written: written.reduce((sum, each) => sum + each, 0), term };
  }

  async end(): Promise<void> {
    await this.#all((worker) => worker.killed());
  }

  /** Transfers leadership to `member`. */
  async #transferTo(member: Member): Promise<void> {
    await until(
      `${member.ip} leads`,
      async () => {
        const leader = await this.#leader();
        if (leader === member) return true;
        await leader.worker.ask('resign', member.ip);
        return false;
      },
      TIMEOUT_MS,
    );
    await this.#waitForAgreement();
  }

  async #kill(member: Member): Promise<void> {
    await member.worker.killed();
    const ips = this.#members.map(({ ip }) => ip);
    member.worker = newWorker(this.#program, member.ip, ips, member.directory, this.#transport);
    await member.worker.ask('start');
    await member.worker.ask('startLoad');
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
      TIMEOUT_MS,
    );
    return found as Member;
  }

  async #waitForAgreement(): Promise<void> {
    await until(
      'all nodes agree on a leader',
      async () => {
        const [first, ...others] = await this.#all((worker) => worker.ask('state'));
        return first?.leader !== null && others.every(({ leader }) => leader === first?.leader);
      },
      TIMEOUT_MS,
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

/** Returns the total size of a directory's files. Skips temporary files that are renamed during the scan. */
function bytesIn(directory: string): number {
  const sizes = readdirSync(directory).map(
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}
