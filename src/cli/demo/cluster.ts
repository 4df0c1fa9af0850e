import { type ChildProcess, fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { env } from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { PeerState } from '../../core/peer.ts';
import { type Injection, Ledger } from './ledger.ts';
import { exitedBy, resume } from './signals.ts';

const PEER = fileURLToPath(new URL('demo/peer.js', import.meta.url));
const TIMEOUT_MS = 30_000;
const POLL_MS = 10;

/** An IPC message from a demo node to the parent. */
export type Message =
  /** Sent after every state change. */
  | { readonly type: 'report'; readonly state: PeerState; readonly leader: string | null }
  | { readonly type: 'begins'; readonly at: number; readonly fencingToken: number }
  /** A step has finished and is writing its result. */
  | { readonly type: 'writes'; readonly at: number }
  /** The process is about to signal itself in the middle of a step. */
  | ({ readonly type: 'injects' } & Injection)
  /** The process resumed after SIGSTOP. `isLeader` is the result of its first lease check. */
  | { readonly type: 'wakes'; readonly isLeader: boolean };

/** A cluster member, across restarts of its process. */
export interface Member {
  readonly ip: string;
  /** Null while the member is down. */
  process: ChildProcess | null;
  /** The signal that was injected into this member's current process, or null. */
  injectedSignal: Injection['signal'] | null;
  report: Extract<Message, { readonly type: 'report' }> | null;
}

/**
 * The result of injecting a signal into the leader in the middle of a job step: the member that received the
 * signal, and the fencing token of that step.
 */
interface Target {
  readonly member: Member;
  readonly fencingToken: number;
}

/** Manages the demo's child processes, their data directory and the ledger they write to. */
export class DemoCluster {
  readonly members: readonly Member[];
  readonly ledger: Ledger = new Ledger();
  /** Called whenever a member sends a message or exits. */
  changed: () => void = () => {};
  readonly #directory = mkdtempSync(resolve(tmpdir(), 'raftbeat-'));
  /** The secret is passed in the environment, because other users can read a process's arguments. */
  readonly #env = { ...env, RAFTBEAT_SECRET: randomBytes(32).toString('hex') };
  #failure: Error | null = null;
  /** The signal to inject during the next job step. */
  #signal: Injection['signal'] | null = null;
  #target: Target | undefined;

  constructor(ips: readonly string[]) {
    // Clean up even if the demo ends unexpectedly.
    process.once('exit', () => this.#removeAll());
    this.members = ips.map((ip) => ({ ip, process: null, injectedSignal: null, report: null }));
  }

  /** Makes all pending and future calls to `until()` throw `error`. */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  /**
   * Polls until `probe` returns a value.
   *
   * @throws Error on timeout, or if a process exits unexpectedly
   */
  async until<T>(what: string, probe: () => T | undefined | false): Promise<T> {
    for (const end = performance.now() + TIMEOUT_MS; ; await delay(POLL_MS)) {
      if (this.#failure !== null) throw this.#failure;
      const found = probe();
      if (found !== undefined && found !== false) return found;
      if (performance.now() > end) throw new Error(`timed out waiting for ${what}`);
    }
  }

  async pause(ms: number): Promise<void> {
    const end = performance.now() + ms;
    await this.until('the next scene', () => performance.now() >= end);
  }

  start(member: Member): number | undefined {
    const { ip } = member;
    const ips = this.members.map((each) => each.ip).join(',');
    const process = fork(PEER, [ip, ips, this.#storePath(ip)], { env: this.#env });
    Object.assign(member, { process, injectedSignal: null, report: null });
    process.on('message', (message: Message) => this.#onMessage(member, message));
    process.once('error', (error) => this.fail(error));
    // Unlike `exit`, the `close` event fires after the process's last message has arrived.
    process.once('close', (code, signal) => {
      member.process = null;
      this.ledger.ended(ip);
      if (!exitedBy(member.injectedSignal, code, signal))
        this.fail(new Error(`node ${ip} exited unexpectedly: ${signal ?? `exit code ${code}`}`));
      this.changed();
    });
    return process.pid;
  }

  /** Makes the leader signal itself in the middle of a job step. */
  inject(signal: Injection['signal']): Promise<Target> {
    this.#signal = signal;
    this.#target = undefined;
    return this.until('a leader in the middle of a step', () => this.#target);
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

  #onMessage(member: Member, message: Message): void {
    const { ip, process } = member;
    switch (message.type) {
      case 'report':
        member.report = message;
        break;
      case 'begins':
        this.ledger.begins(ip, message.fencingToken, message.at);
        // Ignore errors, because the process may have exited.
        if (this.#signal !== null) process?.send(this.#signal, () => {});
        break;
      case 'writes':
        this.ledger.writes(ip, message.at);
        break;
      case 'injects':
        this.#signal = null;
        this.#target = { member, fencingToken: message.fencingToken };
        this.ledger.injections.push(message);
        member.injectedSignal = message.signal;
        break;
      case 'wakes':
        this.ledger.wokeAsLeader = message.isLeader;
        member.injectedSignal = null;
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
