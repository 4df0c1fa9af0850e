import { spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaPrograms } from '../../support/conda.ts';
import { isInstalled } from '../../support/debian.ts';
import { until } from '../../support/runs.ts';

export interface WindowsProcess {
  /** Resolves with the exit code. */
  readonly ended: Promise<number | null>;
  output(): string;
  says(text: string): Promise<unknown>;
  /** Sends a Linux signal. Wine delivers SIGINT as Ctrl+C. */
  signal(name: NodeJS.Signals): void;
}

/** Returns the path of `node.exe`. Prints a skip notice and returns null if it cannot be run here. */
export async function windowsNode(): Promise<string | null> {
  if (!(await isInstalled('wine'))) return null;
  const bin = await condaPrograms('windows-node-26', '--platform=win-64', 'nodejs=26');
  return bin && join(bin, '../node.exe');
}

/** A private Wine installation inside `directory`, which is also the working directory of its programs. */
export class Wine {
  readonly #directory: string;
  readonly #env: NodeJS.ProcessEnv;

  constructor(directory: string) {
    this.#directory = directory;
    this.#env = {
      PATH: process.env['PATH'],
      HOME: directory,
      WINEPREFIX: join(directory, '.wine'),
      WINEDEBUG: '-all',
      // Without this, Wine offers to download Mono and Gecko.
      WINEDLLOVERRIDES: 'mscoree,mshtml=',
    };
  }

  start(command: readonly string[], env: NodeJS.ProcessEnv = {}): WindowsProcess {
    // Node for Windows cannot write to a Linux pipe.
    const log = join(this.#directory, `${randomUUID()}.log`);
    const file = openSync(log, 'a');
    const child = spawn('wine', command, {
      cwd: this.#directory,
      env: { ...this.#env, ...env },
      stdio: ['ignore', file, file],
    });
    closeSync(file);
    const output = (): string => readFileSync(log, 'utf8');
    return {
      ended: once(child, 'exit').then(([code]) => code),
      output,
      says: (text) =>
        until(
          () => output().includes(text),
          () => `"${text}" in\n${output()}`,
        ),
      signal: (name) => void child.kill(name),
    };
  }

  /** Runs a program and returns its output. @throws Error with the output if the program fails */
  async run(command: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
    const { ended, output } = this.start(command, env);
    const code = await ended;
    if (code !== 0) throw new Error(`exit code ${code}:\n${output()}`);
    return output();
  }

  /** Ends the programs of this installation, and waits until Wine has stopped. */
  stop(): void {
    for (const flag of ['--kill', '--wait']) spawnSync('wineserver', [flag], { env: this.#env });
  }
}
