import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { freeAddresses } from '../support/ports.ts';
import { Run } from '../support/runs.ts';
import { ROOT, type Snippet } from './documents.ts';

/** Workspaces are created inside the package, so that an import of `raftbeat` resolves to its build. */
const PARENT = join(ROOT, 'test/docs/.snippets');
const DOCUMENTED_PORTS = ['7001', '7002', '7003', '3000'];

/** A temporary directory with free ports, for running programs from the docs. */
export class Workspace implements AsyncDisposable {
  readonly #directory = mkdtempSync(join(PARENT, 'run-'));
  readonly #ports: readonly string[];
  readonly #runs: Run[] = [];

  private constructor(ports: readonly string[]) {
    this.#ports = ports;
  }

  static async create(): Promise<Workspace> {
    mkdirSync(PARENT, { recursive: true });
    const addresses = await freeAddresses(DOCUMENTED_PORTS.length);
    return new Workspace(addresses.map((address) => address.replace(/.*:/, '')));
  }

  withFreePorts(text: string): string {
    return text.replaceAll(/\b\d{4}\b/g, (port) => this.#ports[DOCUMENTED_PORTS.indexOf(port)] ?? port);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.#directory, name), text);
  }

  /**
   * Writes a runnable program and returns its file name. JavaScript is not transpiled: only ports and cron
   * expressions change.
   */
  add({ code, language, kind }: Snippet, name = kind === 'commonjs' ? 'main.cjs' : 'main.mjs'): string {
    const source = this.withFreePorts(code).replace(/cron: '(@every)?.*?'/, (_, every) =>
      every ? "cron: '@every 1s'" : "cron: '* * * * * *'",
    );
    this.write(
      name,
      language === 'js' ? source : transformSync(source, { loader: 'ts', target: 'node26' }).code,
    );
    return name;
  }

  run(args: readonly string[], env: NodeJS.ProcessEnv = {}): Run {
    const run = new Run(args, env, this.#directory);
    this.#runs.push(run);
    return run;
  }

  /** Runs the compiler on every file in the workspace, against the built package. */
  typeCheck(options: object): Run {
    const compilerOptions = {
      lib: ['ES2025', 'ESNext.Disposable'],
      paths: {},
      noPropertyAccessFromIndexSignature: false,
      noUnusedLocals: false,
      ...options,
    };
    const config = { extends: join(ROOT, 'tsconfig.json'), compilerOptions, include: ['*'] };
    this.write('tsconfig.json', JSON.stringify(config));
    return this.run([join(ROOT, 'node_modules/@typescript/native/bin/tsc')]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#runs.map((run) => run[Symbol.asyncDispose]()));
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
