import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { PeerState } from '../../core/peer.js';
import { Ledger, type Strike } from './ledger.js';
import { exitedBy, resume } from './signals.js';

const PEER = fileURLToPath(new URL('demo/peer.js', import.meta.url));
const PATIENCE_MS = 30_000;
const POLL_MS = 10;

/** A message from a process of the demo to its parent. */
export type Message =
  /** The state of its peer, after each change. */
  | { readonly type: 'report'; readonly state: PeerState; readonly leader: string | null }
  | { readonly type: 'begins'; readonly at: number; readonly fencingToken: number }
  /** The step is done, and its result is written. */
  | { readonly type: 'writes'; readonly at: number }
  /** It gives itself a signal in the middle of a step. */
  | ({ readonly type: 'strikes' } & Strike)
  /** It runs again after a SIGSTOP: whether its first statement still saw a lease. */
  | { readonly type: 'wakes'; readonly isLeader: boolean };

/** One member of the cluster. It has one process at a time. */
export interface Member {
  readonly ip: string;
  /** Null if none runs. */
  process: ChildProcess | null;
  /** The signal that its process got from the demo. */
  struckBy: Strike['signal'] | null;
  report: Extract<Message, { readonly type: 'report' }> | null;
}

/** A member whose process got a signal in the middle of a step, and the fencing token of that step. */
interface Struck {
  readonly member: Member;
  readonly fencingToken: number;
}

/** The processes of the demo, the store that they write to, and the directory of their votes. */
export class Cluster {
  readonly members: readonly Member[];
  readonly ledger: Ledger = new Ledger();
  /** Called after each change. */
  changed: () => void = () => {};
  readonly #directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
  #failure: Error | null = null;
  /** The signal for the next leader in the middle of a step. */
  #signal: Strike['signal'] | null = null;
  #struck: Struck | undefined;

  constructor(ips: readonly string[]) {
    // Clean up even if the demo ends unexpectedly.
    process.once('exit', () => this.#removeAll());
    this.members = ips.map((ip) => ({ ip, process: null, struckBy: null, report: null }));
  }

  /** Makes the present and all later calls of `until` fail. */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  /** Waits until `look` finds something. @throws Error if a process ended that should not, or if it takes too long */
  async until<T>(what: string, look: () => T | undefined | false): Promise<T> {
    for (const end = performance.now() + PATIENCE_MS; ; await delay(POLL_MS)) {
      if (this.#failure !== null) throw this.#failure;
      const found = look();
      if (found !== undefined && found !== false) return found;
      if (performance.now() > end) throw new Error(`waited in vain for ${what}`);
    }
  }

  async pause(ms: number): Promise<void> {
    const end = performance.now() + ms;
    await this.until('the next scene', () => performance.now() >= end);
  }

  start(member: Member): number | undefined {
    const { ip } = member;
    const ips = this.members.map((each) => each.ip).join(',');
    const process = fork(PEER, [ip, ips, this.#storePath(ip)]);
    Object.assign(member, { process, struckBy: null, report: null });
    process.on('message', (message: Message) => this.#heard(member, message));
    process.once('error', (error) => this.fail(error));
    // Unlike `exit`, this event comes after the last message.
    process.once('close', (code, signal) => {
      member.process = null;
      this.ledger.ended(ip);
      if (!exitedBy(member.struckBy, code, signal))
        this.fail(new Error(`the process of ${ip} ended unexpectedly: ${signal ?? `exit code ${code}`}`));
      this.changed();
    });
    return process.pid;
  }

  /** Gives `signal` to the leader in the middle of a step of its job. */
  strike(signal: Strike['signal']): Promise<Struck> {
    this.#signal = signal;
    this.#struck = undefined;
    return this.until('a leader in the middle of a step', () => this.#struck);
  }

  /** Resumes a paused member. */
  resume({ ip, process }: Member): void {
    if (process !== null) resume(process, this.#storePath(ip));
  }

  async end(): Promise<void> {
    this.changed = () => {};
    for (const { process } of this.members) {
      if (process === null) continue;
      process.kill('SIGKILL');
      await once(process, 'close');
    }
    this.#removeAll();
  }

  #heard(member: Member, message: Message): void {
    const { ip, process } = member;
    switch (message.type) {
      case 'report':
        member.report = message;
        break;
      case 'begins':
        this.ledger.begins(ip, message.fencingToken, message.at);
        if (this.#signal !== null) process?.send(this.#signal, () => {}); // it may have ended by now
        break;
      case 'writes':
        this.ledger.writes(ip, message.at);
        break;
      case 'strikes':
        this.#signal = null;
        this.#struck = { member, fencingToken: message.fencingToken };
        this.ledger.strikes.push(message);
        member.struckBy = message.signal;
        break;
      case 'wakes':
        this.ledger.wokeAsLeader = message.isLeader;
        member.struckBy = null;
    }
    this.changed();
  }

  #storePath(ip: string): string {
    return join(this.#directory, ip.replace(':', '-'));
  }

  #removeAll(): void {
    for (const { process } of this.members) process?.kill('SIGKILL');
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
