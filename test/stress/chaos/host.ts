import { closeSync, openSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Worker } from '../../support/worker.ts';
import { Disk } from './disk.ts';
import type { MemberCalls } from './member.ts';
import type { Network } from './network.ts';
import { ipOf, type MemberSettings } from './settings.ts';
import { until } from './until.ts';

/** The supervisor's restart delay. */
const RESTART_MS = 300;
/** How long a process may take to notice a disk fault. */
const NOTICE_MS = 2_000;
/** Node's exit code for an uncaught exception. */
const CRASHED = 1;
/**
 * The default timeout for calls to the process. Calls need a timeout, because a paused process never replies.
 */
const TIMEOUT_MS = 2_000;

/** Settings shared by all hosts. */
export interface HostSettings {
  readonly network: Network;
  /** Holds disk images and sockets. */
  readonly directory: string;
  /** The journal directory. */
  readonly records: string;
  /** The path of the program that each host runs. */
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
  readonly unexpectedExits: string[] = [];
  /**
   * Becomes true when the host's disk is wiped or its node is removed from the cluster. Becomes false when
   * the node is a voter again.
   */
  isReplaced = false;
  /**
   * Whether an operator restores the node's vote. Otherwise the cluster must readmit the node automatically.
   */
  hasOperator = false;
  readonly #settings: HostSettings;
  #members: readonly number[];
  #worker: Worker<MemberCalls> | null = null;
  #isReady = false;
  #restartBlocks = 0;
  #wipes = 0;
  #exitsExpected = 0;
  #lastFaultAt = Number.NEGATIVE_INFINITY;

  constructor(number: number, settings: HostSettings) {
    this.number = number;
    this.#settings = settings;
    this.#members = settings.members;
    this.disk = new Disk(join(settings.directory, `disk-${number}`));
  }

  get ip(): string {
    return ipOf(this.number);
  }

  /** Whether the node has finished starting. */
  get isReady(): boolean {
    return this.#isReady;
  }

  async start(): Promise<void> {
    await this.disk.make();
    await this.setClock(0);
    void this.#supervise();
  }

  /** Kills the process and keeps it down while `task` runs. */
  async keepDown<T>(task: () => Promise<T>): Promise<T> {
    this.#restartBlocks++;
    try {
      await this.#worker?.killed();
      return await task();
    } finally {
      this.#restartBlocks--;
    }
  }

  /** Runs `task`. If the process exits during `task`, the exit is treated as expected. */
  async expectingExit(task: () => Promise<unknown>): Promise<void> {
    this.#exitsExpected++;
    try {
      await task();
    } finally {
      this.#exitsExpected--;
      this.#lastFaultAt = performance.now();
    }
  }

  /** Sends a signal to the process, if it is running. */
  signal(signal: NodeJS.Signals): void {
    this.#lastFaultAt = performance.now();
    if (this.#worker !== null && this.#isReady) process.kill(this.#worker.pid, signal);
  }

  /** Makes a remote call to the host's process. Throws if the process is down or the call times out. */
  async ask<Name extends keyof MemberCalls & string>(
    name: Name,
    argument?: Parameters<MemberCalls[Name]>[0],
    timeoutMs = TIMEOUT_MS,
  ): Promise<Awaited<ReturnType<MemberCalls[Name]>>> {
    const worker = this.#worker;
    if (worker === null || !this.#isReady) throw new Error(`${this.ip} is not running`);
    const timeout = delay(timeoutMs, undefined, { ref: false }).then(() => {
      throw new Error(`${this.ip} timed out on ${name}`);
    });
    return Promise.race([worker.ask(name, argument), timeout]);
  }

  /** Offsets the wall clock. */
  async setClock(aheadSeconds: number): Promise<void> {
    await writeFile(`${this.#clock}.new`, `${aheadSeconds < 0 ? '' : '+'}${aheadSeconds}`);
    await rename(`${this.#clock}.new`, this.#clock);
  }

  /**
   * Wipes the disk. The node restarts as a joiner if `asJoiner` is true, otherwise with its usual member
   * list.
   */
  async wipeDisk(asJoiner: boolean): Promise<void> {
    this.isReplaced = true;
    await this.keepDown(async () => {
      await this.disk.wipe();
      this.#wipes++;
      this.#members = asJoiner ? [] : this.#settings.members;
    });
  }

  get #clock(): string {
    return join(this.#settings.directory, `clock-${this.number}`);
  }

  async #supervise(): Promise<never> {
    for (;;) {
      await until(`${this.ip} may run`, async () => this.#restartBlocks === 0);
      this.#worker = this.#launch();
      await this.#worker.ask('start').then(
        () => {
          this.#isReady = true;
        },
        () => this.#worker?.kill(),
      );
      const exit = await this.#worker.ended();
      this.#isReady = false;
      const isQuiet = performance.now() - this.#lastFaultAt > NOTICE_MS;
      const isUnprovoked = this.#restartBlocks === 0 && this.#exitsExpected === 0 && isQuiet;
      if (isUnprovoked || exit === CRASHED)
        this.unexpectedExits.push(`${this.ip} exited unexpectedly with ${exit}`);
      await delay(RESTART_MS);
    }
  }

  #launch(): Worker<MemberCalls> {
    const { network, records, program, fakeClock, settings } = this.#settings;
    const memberSettings: MemberSettings = {
      ...settings,
      host: this.number,
      members: this.#members,
      disk: this.disk.path,
      wipes: this.#wipes,
      journal: join(records, `${this.ip}.jsonl`),
    };
    const [enter, ...arguments_] = network.inside(this.number);
    const errors = openSync(join(records, `${this.ip}.log`), 'a');
    const worker = new Worker<MemberCalls>(
      program,
      [JSON.stringify(memberSettings)],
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
