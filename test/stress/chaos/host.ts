import { closeSync, openSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Worker } from '../../support/worker.js';
import { Disk } from './disk.js';
import type { MemberCalls } from './member.js';
import type { Network } from './network.js';
import { ipOf, type MemberSettings } from './settings.js';
import { until } from './until.js';

/** The supervisor's restart delay. */
const RESTART_MS = 300;
/** How long a process may take to notice a disk fault. */
const NOTICE_MS = 2_000;
/** Node's exit code for an uncaught exception. */
const CRASHED = 1;
/** Calls need a timeout, because a paused process never replies. */
const PATIENCE_MS = 2_000;

/** Settings shared by all hosts. */
export interface Site {
  readonly network: Network;
  /** Holds disk images and sockets. */
  readonly directory: string;
  /** The journal directory. */
  readonly records: string;
  /** The program of a member. */
  readonly program: string;
  /** The path of libfaketime. */
  readonly fakeClock: string;
  readonly settings: Pick<MemberSettings, 'transport' | 'secret' | 'ledger'>;
  readonly members: readonly number[];
}

/** One host: its disk, its clock, and a supervisor that keeps a process of the service running on it. */
export class Host {
  readonly number: number;
  readonly disk: Disk;
  /** Unexpected process exits. */
  readonly accidents: string[] = [];
  /** Whether its disk was emptied, or it was removed from the members, and it does not vote yet. */
  isReplaced = false;
  /** Whether an operator restores its vote. Otherwise the cluster must readmit it automatically. */
  hasOperator = false;
  readonly #site: Site;
  #members: readonly number[];
  #worker: Worker<MemberCalls> | null = null;
  #isReady = false;
  #holds = 0;
  #emptied = 0;
  #troubles = 0;
  #troubledAt = Number.NEGATIVE_INFINITY;

  constructor(number: number, site: Site) {
    this.number = number;
    this.#site = site;
    this.#members = site.members;
    this.disk = new Disk(join(site.directory, `disk-${number}`));
  }

  get ip(): string {
    return ipOf(this.number);
  }

  /** Whether the node has finished starting. */
  get isReady(): boolean {
    return this.#isReady;
  }

  async begin(): Promise<void> {
    await this.disk.make();
    await this.setClock(0);
    void this.#supervise();
  }

  /** Kills the process and keeps it down while `task` runs. */
  async down<T>(task: () => Promise<T>): Promise<T> {
    this.#holds++;
    try {
      await this.#worker?.killed();
      return await task();
    } finally {
      this.#holds--;
    }
  }

  /** Runs `task`, during which a process exit is expected. */
  async troubled(task: () => Promise<unknown>): Promise<void> {
    this.#troubles++;
    try {
      await task();
    } finally {
      this.#troubles--;
      this.#troubledAt = performance.now();
    }
  }

  /** Signals the process, if it is running. */
  signal(signal: NodeJS.Signals): void {
    this.#troubledAt = performance.now();
    if (this.#worker !== null && this.#isReady) process.kill(this.#worker.pid, signal);
  }

  /** Calls the process. Throws if it is down or the call times out. */
  async ask<Name extends keyof MemberCalls & string>(
    name: Name,
    argument?: Parameters<MemberCalls[Name]>[0],
    patienceMs = PATIENCE_MS,
  ): Promise<Awaited<ReturnType<MemberCalls[Name]>>> {
    const worker = this.#worker;
    if (worker === null || !this.#isReady) throw new Error(`${this.ip} is not running`);
    const late = delay(patienceMs, undefined, { ref: false }).then(() => {
      throw new Error(`${this.ip} timed out on ${name}`);
    });
    return Promise.race([worker.ask(name, argument), late]);
  }

  /** Offsets the wall clock. */
  async setClock(aheadSeconds: number): Promise<void> {
    await writeFile(`${this.#clock}.new`, `${aheadSeconds < 0 ? '' : '+'}${aheadSeconds}`);
    await rename(`${this.#clock}.new`, this.#clock);
  }

  /** Wipes the disk. The node restarts as a joiner if `knowsIt`, otherwise with its usual member list. */
  async lose(knowsIt: boolean): Promise<void> {
    this.isReplaced = true;
    await this.down(async () => {
      await this.disk.wipe();
      this.#emptied++;
      this.#members = knowsIt ? [] : this.#site.members;
    });
  }

  get #clock(): string {
    return join(this.#site.directory, `clock-${this.number}`);
  }

  async #supervise(): Promise<never> {
    for (;;) {
      await until(`${this.ip} may run`, async () => this.#holds === 0);
      this.#worker = this.#launch();
      await this.#worker.ask('start').then(
        () => {
          this.#isReady = true;
        },
        () => this.#worker?.kill(),
      );
      const how = await this.#worker.ended();
      this.#isReady = false;
      const isQuiet = performance.now() - this.#troubledAt > NOTICE_MS;
      const isForNothing = this.#holds === 0 && this.#troubles === 0 && isQuiet;
      if (isForNothing || how === CRASHED) this.accidents.push(`${this.ip} exited unexpectedly with ${how}`);
      await delay(RESTART_MS);
    }
  }

  #launch(): Worker<MemberCalls> {
    const { network, records, program, fakeClock, settings } = this.#site;
    const own: MemberSettings = {
      ...settings,
      host: this.number,
      members: this.#members,
      disk: this.disk.path,
      emptied: this.#emptied,
      journal: join(records, `${this.ip}.jsonl`),
    };
    const [enter, ...arguments_] = network.inside(this.number);
    const errors = openSync(join(records, `${this.ip}.log`), 'a');
    const worker = new Worker<MemberCalls>(
      program,
      [JSON.stringify(own)],
      [...arguments_, process.execPath],
      {
        execPath: enter,
        stdio: ['ignore', errors, errors, 'ipc'],
        env: {
          ...process.env,
          LD_PRELOAD: fakeClock,
          FAKETIME_TIMESTAMP_FILE: this.#clock,
          FAKETIME_CACHE_DURATION: '1',
          FAKETIME_DONT_FAKE_MONOTONIC: '1',
          NO_FAKE_STAT: '1',
        },
      },
    );
    closeSync(errors);
    return worker;
  }
}
