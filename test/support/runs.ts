import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { PATIENCE_MS } from './patience.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const POLL_MS = 20;

/** A program that runs in its own process, as a user would run it. */
export class Run implements AsyncDisposable {
  readonly #process: ChildProcess;
  readonly #ended: Promise<unknown>;
  /** stdout and stderr, interleaved. */
  output = '';
  stdout = '';
  stderr = '';

  constructor(
    args: readonly string[],
    env: NodeJS.ProcessEnv = {},
    cwd: string = ROOT,
    command: string = process.execPath,
  ) {
    this.#process = spawn(command, args, {
      cwd,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#ended = once(this.#process, 'close');
    for (const name of ['stdout', 'stderr'] as const) {
      this.#process[name]?.setEncoding('utf8').on('data', (text: string) => {
        this[name] += text;
        this.output += text;
      });
    }
  }

  get lines(): string[] {
    return this.output.split('\n').filter((line) => line !== '');
  }

  signal(signal: NodeJS.Signals): void {
    this.#process.kill(signal);
  }

  /** Waits until the output matches. */
  async says(what: RegExp): Promise<RegExpMatchArray> {
    return until(
      () => this.output.match(what),
      () => `${what} in\n${this.output}`,
    );
  }

  /** Waits for the process to exit. Resolves with its exit code, or with null if a signal ended it. */
  async ends(): Promise<number | null> {
    await this.#ended;
    return this.#process.exitCode;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.#ended;
  }
}

function headerOf(example: string): string {
  return readFileSync(join(ROOT, 'examples', example), 'utf8').split(/^import /m)[0]!;
}

/** Returns the `NODE_ENV` that the commands in an example's header comment set, to replace that of the test. */
export function exampleEnv(example: string): NodeJS.ProcessEnv {
  return { NODE_ENV: /\bNODE_ENV=(\w+)/.exec(headerOf(example))?.[1] };
}

/** Runs an example with the command in its header comment. It imports the build. */
export function runExample(example: string, args: readonly string[] = [], env: NodeJS.ProcessEnv = {}): Run {
  const flags = /\bnode (--.+) examples\//.exec(headerOf(example))?.[1]?.split(' ') ?? [];
  return new Run([...flags, `examples/${example}`, ...args], { ...exampleEnv(example), ...env });
}

/**
 * Polls until `probe` returns something other than null or false. `what` describes the condition for the
 * timeout error.
 */
export async function until<T>(
  probe: () => Promise<T | null | false> | T | null | false,
  what: () => string,
): Promise<T> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const found = await probe();
    if (found !== null && found !== false) return found;
    if (performance.now() > deadline) throw new Error(`timed out waiting for ${what()}`);
    await delay(POLL_MS);
  }
}

export function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
