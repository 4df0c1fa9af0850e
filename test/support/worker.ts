import { type ChildProcess, type ForkOptions, fork } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { endWithParent } from './parent.ts';

/** How long a process may take to exit, in ms. It may have to write a profiler's output first. */
const EXIT_TIMEOUT_MS = 5_000;

/** The functions of a process that its parent can call. */
export type Calls = Readonly<Record<string, (argument: never) => Promise<unknown>>>;

interface CallRequest {
  readonly id: number;
  readonly name: string;
  readonly argument: unknown;
}

interface CallReply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

/** Serves calls from the parent. If the parent dies, deletes `directory` on its behalf and exits. */
export function serve(calls: Calls, directory?: string): void {
  const answer = async ({ id, name, argument }: CallRequest): Promise<CallReply> => {
    try {
      return { id, result: await calls[name]?.(argument as never) };
    } catch (error) {
      return { id, error: `${name}: ${error}` };
    }
  };
  process.on('message', async (request: CallRequest) => {
    const message = await answer(request);
    process.send?.(message, undefined, undefined, () => {});
  });
  endWithParent(() => {
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  process.on('SIGINT', () => {}); // Ignore Ctrl+C, which the parent also receives and handles.
}

/** A child process whose functions the parent can call remotely. */
export class Worker<Remote extends Calls> {
  readonly #process: ChildProcess;
  readonly #pending = new Map<
    number,
    { resolve: (result: unknown) => void; reject: (error: Error) => void }
  >();
  #lastId = 0;

  constructor(
    file: string,
    args: readonly string[],
    execArgv: readonly string[] = [],
    options: Omit<ForkOptions, 'execArgv'> = {},
  ) {
    this.#process = fork(file, args, { ...options, execArgv: [...process.execArgv, ...execArgv] });
    this.#process.on('message', ({ id, result, error }: CallReply) => {
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      if (error === undefined) pending?.resolve(result);
      else pending?.reject(new Error(error));
    });
    this.#process.once('exit', (code, signal) => {
      for (const { reject } of this.#pending.values()) reject(new Error(`${file} ended: ${signal ?? code}`));
      this.#pending.clear();
    });
  }

  ask<Name extends keyof Remote & string>(
    name: Name,
    argument?: Parameters<Remote[Name]>[0],
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    return new Promise((resolve, reject) => {
      this.#lastId++;
      this.#pending.set(this.#lastId, { resolve: resolve as (result: unknown) => void, reject });
      this.#process.send({ id: this.#lastId, name, argument } satisfies CallRequest, (error) => {
        if (error !== null) reject(error);
      });
    });
  }

  get pid(): number {
    return this.#process.pid ?? Number.NaN;
  }

  /** Sends SIGKILL. */
  kill(): void {
    this.#process.kill('SIGKILL');
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async killed(): Promise<void> {
    this.kill();
    await this.ended();
  }

  /** Requests a clean exit, so that the process can write a profiler's output. */
  async end(): Promise<void> {
    if (this.#process.connected) this.#process.disconnect();
    await Promise.race([this.ended(), delay(EXIT_TIMEOUT_MS, undefined, { ref: false })]);
    this.kill();
  }

  /** Resolves with the exit code or terminating signal. */
  async ended(): Promise<number | string | null> {
    if (this.#process.exitCode === null && this.#process.signalCode === null)
      await once(this.#process, 'exit');
    return this.#process.signalCode ?? this.#process.exitCode;
  }
}
