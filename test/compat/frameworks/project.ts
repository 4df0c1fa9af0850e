import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { NPM_ENV } from '../../support/extra-certificates.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run, until } from '../../support/runs.ts';
import { tarball } from '../../support/tarball.ts';

/**
 * The environment of child processes. It turns off telemetry and update checks, and unsets the variables that
 * Vitest sets.
 */
const ENV = {
  DENO_NO_UPDATE_CHECK: '1',
  DO_NOT_TRACK: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NO_COLOR: '1',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
  NODE_ENV: undefined,
  VITEST: undefined,
};

export interface Instance {
  readonly ip: string;
  /** The URL of the application's HTTP server. */
  readonly url: string;
  readonly run: Run;
}

/** A user's project in a temporary directory. */
export class Project {
  readonly root = mkdtempSync(join(tmpdir(), 'raftbeat-project-'));

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }

  /**
   * Runs a command in the project and resolves with its output. If the command fails, the error contains the
   * output.
   */
  async exec(command: string, ...args: readonly string[]): Promise<string> {
    const options = { cwd: this.root, env: { ...process.env, ...NPM_ENV, ...ENV }, timeout: 280_000 };
    const { stdout, stderr } = await promisify(execFile)(command, args, options).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    });
    return stdout + stderr;
  }

  /** Installs the raftbeat tarball, and also installs `packages` from the npm registry. */
  async install(...packages: readonly string[]): Promise<void> {
    await this.exec('npm', 'install', '--prefer-offline', tarball(), ...packages);
  }

  bin(name: string): string {
    return join(this.root, 'node_modules/.bin', name);
  }

  read(path: string): string {
    return readFileSync(join(this.root, path), 'utf8');
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text);
  }

  /** Copies a file or folder from the installed package's examples. */
  copyExample(example: string, to: string): void {
    cpSync(join(this.root, 'node_modules/raftbeat/examples', example), join(this.root, to), {
      recursive: true,
    });
  }

  /** Starts a process for the duration of the test. */
  start([command, ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): Run {
    const run = new Run(args, { ...ENV, ...env }, this.root, command);
    onTestFinished(() => run[Symbol.asyncDispose]());
    return run;
  }

  /** Starts three members of a new cluster. */
  async startCluster(command: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<readonly Instance[]> {
    const addresses = await freeAddresses(6);
    const members = addresses.splice(3);
    const shared = {
      RAFTBEAT_MEMBERS: members.join(),
      RAFTBEAT_SECRET: 'the secret of a test cluster',
      RAFTBEAT_DATA_DIR: mkdtempSync(join(this.root, 'data-')),
    };
    return members.map((ip, at) => {
      const url = `http://${addresses[at]}`;
      const run = this.start(command, { ...shared, ...env, RAFTBEAT_ADDRESS: ip, PORT: new URL(url).port });
      return { ip, url, run };
    });
  }
}

/**
 * Waits until one of the instances prints `pattern`, and returns that instance and the remaining instances.
 */
export async function splitBy(instances: readonly Instance[], pattern: RegExp) {
  const found = await until(
    () => instances.find(({ run }) => pattern.test(run.output)) ?? null,
    () => `${pattern} in\n${instances.map(({ run }) => run.output).join('---\n')}`,
  );
  return [found, instances.filter((instance) => instance !== found)] as const;
}
