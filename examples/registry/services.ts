import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Member } from 'raftbeat';
import type { Command, Message } from './service.ts';

const SERVICE = fileURLToPath(new URL('service.ts', import.meta.url));

/** A restartable child process. */
export class Service {
  readonly ip: string;
  readonly #start: () => ChildProcess;
  readonly #failed: (error: Error) => void;
  readonly #acknowledged: (key: string) => void;
  #process: ChildProcess | null = null;
  #isExitExpected = false;

  constructor(
    ip: string,
    hooks: {
      readonly start: () => ChildProcess;
      readonly failed: (error: Error) => void;
      readonly acknowledged: (key: string) => void;
    },
  ) {
    this.ip = ip;
    this.#start = hooks.start;
    this.#failed = hooks.failed;
    this.#acknowledged = hooks.acknowledged;
  }

  /** Starts the process and returns its pid. */
  start(): number | undefined {
    const started = this.#start();
    this.#process = started;
    this.#isExitExpected = false;
    started.on('message', (message: Message) => {
      if (message.type === 'acknowledged') this.#acknowledged(message.key);
    });
    started.once('error', (error) => this.#failed(error));
    started.once('exit', (code, signal) => {
      if (this.#isExitExpected) return;
      this.#failed(new Error(`${this.ip} exited unexpectedly: ${signal ?? `exit code ${code}`}`));
    });
    return started.pid;
  }

  /** Sends SIGKILL. Messages that the process has already sent still arrive. */
  async kill(): Promise<void> {
    const killed = this.#process;
    if (killed === null || killed.exitCode !== null || killed.signalCode !== null) return;
    this.#isExitExpected = true;
    const closed = once(killed, 'close');
    killed.kill('SIGKILL');
    await closed;
  }

  /** Tells the service to stop writing, and waits for its last write to finish. */
  async stopWriting(): Promise<void> {
    await this.#ask('stop writing', 'stopped');
  }

  /** Returns the order keys in the service's local copy. */
  async keys(): Promise<readonly string[]> {
    const { keys } = await this.#ask('list keys', 'keys');
    return keys;
  }

  #ask<Type extends Message['type']>(
    command: Command,
    type: Type,
  ): Promise<Message & { readonly type: Type }> {
    return new Promise((resolve) => {
      const onMessage = (message: Message): void => {
        if (message.type !== type) return;
        this.#process?.off('message', onMessage);
        resolve(message as Message & { readonly type: Type });
      };
      this.#process?.on('message', onMessage);
      this.#process?.send(command);
    });
  }
}

/** Manages the service processes and the directory of their stores, and tracks the acknowledged orders. */
export class Services {
  readonly all: readonly Service[];
  /** The keys of all orders whose write was acknowledged. */
  readonly acknowledged = new Set<string>();
  /** Rejects if a child exits unexpectedly. */
  readonly failure: Promise<never>;
  readonly #directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
  #isOver = false;

  constructor(ips: readonly string[], members: readonly Member[], secret: string) {
    // Clean up even if the example ends unexpectedly.
    process.once('exit', () => this.#removeAll());
    let failed: (error: Error) => void = () => {};
    this.failure = new Promise<never>((_, reject) => {
      failed = reject;
    });
    this.failure.catch(() => {}); // Avoids an unhandled rejection during shutdown.
    this.all = ips.map((ip, index) => {
      const args = [ip, JSON.stringify(members), join(this.#directory, `service-${index + 1}`)];
      const start = (): ChildProcess => {
        if (this.#isOver) throw new Error('the example is shutting down');
        return fork(SERVICE, args, { env: { ...process.env, RAFTBEAT_SECRET: secret } });
      };
      return new Service(ip, { start, failed, acknowledged: (key) => this.acknowledged.add(key) });
    });
  }

  /** Kills all children and deletes their stores. */
  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.all.map((service) => service.kill()));
    this.#removeAll();
  }

  #removeAll(): void {
    for (const service of this.all) void service.kill();
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
