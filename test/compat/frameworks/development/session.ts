import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { isAlive, Run, until } from '../../../support/runs.ts';
import type { Project } from '../project.ts';
import { asService, VITE_SERVER } from './programs.ts';

const TSCONFIG = { compilerOptions: { module: 'commonjs', target: 'es2020', esModuleInterop: true } };

/** For each tool: the file that it watches, and its command. */
const TOOLS = {
  nodemon: ['main.mjs', 'nodemon', '--signal', 'SIGTERM', '--no-update-notifier', '--no-stdin', 'main.mjs'],
  'tsx watch': ['main.mts', 'tsx', 'watch', '--clear-screen=false', 'main.mts'],
  'ts-node-dev': ['main.ts', 'ts-node-dev', '--transpile-only', '--no-notify', 'main.ts'],
  'node-dev': ['main.cjs', 'node-dev', '--notify=false', 'main.cjs'],
  Vite: ['main.mjs', 'node', 'vite-server.mjs'],
  node: ['main.mjs', 'node', 'main.mjs'],
} as const;

export type Tool = keyof typeof TOOLS;

interface JobRun {
  readonly version: number;
  readonly pid: number;
  readonly scheduledAt: string;
}

/** A program that a tool runs, in a directory of its own. */
export class Session implements AsyncDisposable {
  readonly run: Run;
  readonly #tool: Tool;
  readonly #directory: string;

  constructor(
    project: Project,
    tool: Tool,
    program: string,
    env: NodeJS.ProcessEnv,
    modules: Readonly<Record<string, string>> = {},
  ) {
    this.#tool = tool;
    this.#directory = mkdtempSync(join(project.root, 'app-'));
    writeFileSync(join(this.#directory, 'tsconfig.json'), JSON.stringify(TSCONFIG));
    writeFileSync(join(this.#directory, 'vite-server.mjs'), VITE_SERVER);
    for (const [file, code] of Object.entries(modules)) this.save(code, file);
    this.save(program);
    const [, command, ...args] = TOOLS[tool];
    const script = command === 'node' ? [] : [project.bin(command)];
    this.run = new Run([...script, ...args], { NO_COLOR: '1', VITEST: undefined, ...env }, this.#directory);
  }

  get runs(): JobRun[] {
    return [...this.run.stdout.matchAll(/version (\d+) in (\d+) at (\S+)\n/g)].map(
      ([, version, pid, scheduledAt = '']) => ({ version: Number(version), pid: Number(pid), scheduledAt }),
    );
  }

  save(program: string, file: string = TOOLS[this.#tool][0]): void {
    const source = this.#tool === 'Vite' ? program : asService(program);
    const code = file.endsWith('.cjs') ? transformSync(source, { format: 'cjs' }).code : source;
    writeFileSync(join(this.#directory, file), code);
  }

  /** Waits for the second run of `version`, and returns the versions that have run since its first. */
  async versionsSince(version: number): Promise<number[]> {
    const versions = (): number[] => this.runs.map((run) => run.version);
    await until(
      () => versions().filter((one) => one === version).length >= 2,
      () => `two runs of version ${version} in\n${this.run.output}`,
    );
    return [...new Set(versions().slice(versions().indexOf(version)))];
  }

  /** A killed watcher leaves its child running, so this ends the child too. */
  async [Symbol.asyncDispose](): Promise<void> {
    const pid = this.runs.at(-1)?.pid;
    this.run.signal(pid === undefined ? 'SIGTERM' : 'SIGKILL');
    if (pid !== undefined && isAlive(pid)) process.kill(pid, 'SIGKILL');
    await this.run.ends();
  }
}
