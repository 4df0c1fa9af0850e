import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import type { checkVoters } from 'raftbeat';
import { expect } from 'vitest';
import { ROOT } from '../../../docs/documents.ts';
import { cleanups } from '../../../support/cleanups.ts';
import { freeAddress } from '../../../support/ports.ts';
import { Run, until } from '../../../support/runs.ts';
import type { Server } from '../../../support/servers/server.ts';
import { tarball } from '../../../support/tarball.ts';
import { makeDirectory } from '../../../support/temp-directory.ts';

export const MEMBERS: readonly string[] = ['a', 'b', 'c'];

/** Puts the packed package and a broker's client library into a project. */
export function installPackages(directory: string, client: string): void {
  const modules = join(directory, 'node_modules');
  mkdirSync(join(modules, 'raftbeat'), { recursive: true });
  execFileSync('tar', ['-xzf', tarball(), '--strip-components=1', '-C', join(modules, 'raftbeat')]);
  mkdirSync(dirname(join(modules, client)), { recursive: true });
  for (const name of ['debug', 'eventemitter3', client])
    symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
}

/** Creates a project with the packed package and the service, and returns its directory. */
export async function install(): Promise<string> {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  installPackages(directory, 'mqtt');
  const source = readFileSync(new URL('service.ts', import.meta.url), 'utf8');
  writeFileSync(join(directory, 'main.mjs'), transformSync(source, { loader: 'ts' }).code);
  writeFileSync(join(directory, 'journal'), '');
  return directory;
}

/** Three processes of `service.ts`. */
export class Fleet {
  /** The output of each process that exited without being told to. */
  readonly #crashes: string[] = [];
  readonly instances: Map<string, { readonly run: Run; readonly admin: URL }> = new Map();
  readonly #directory: string;
  readonly #broker: Server;

  constructor(directory: string, broker: Server) {
    this.#directory = directory;
    this.#broker = broker;
  }

  get journal(): { readonly ip: string; readonly token: number }[] {
    const lines = readFileSync(join(this.#directory, 'journal'), 'utf8').matchAll(/(\w+) (\d+)\n/g);
    return [...lines].map(([, ip = '', token]) => ({ ip, token: Number(token) }));
  }

  async start(ip: string, release: NodeJS.ProcessEnv = {}): Promise<void> {
    const admin = new URL(`http://${await freeAddress()}`);
    const env = {
      BUS_URL: `mqtt://${this.#broker.address}`,
      JOURNAL: 'journal',
      PORT: admin.port,
      RAFTBEAT_MEMBERS: MEMBERS.join(),
      RAFTBEAT_ADDRESS: ip,
      RAFTBEAT_TIMEOUT_MS: '1500',
      ...release,
    };
    const run = new Run(['main.mjs'], env, this.#directory);
    cleanups.push(() => run[Symbol.asyncDispose]());
    this.instances.set(ip, { run, admin });
    void run.ends().then(() => this.instances.get(ip)?.run === run && this.#crashes.push(run.output));
    await run.says(/listening/);
  }

  async stop(ip: string, signal: NodeJS.Signals): Promise<void> {
    const { run } = this.instances.get(ip)!;
    this.instances.delete(ip);
    run.signal(signal);
    expect(await run.ends(), run.output).toBeNull();
  }

  async gate(ip: string): ReturnType<typeof checkVoters> {
    return (await fetch(this.instances.get(ip)!.admin)).json() as ReturnType<typeof checkVoters>;
  }

  /** Writes `key` to the registry through a node, once it has a leader. Returns all entries of that node. */
  write(ip: string, key: string, value: string): Promise<unknown> {
    const url = new URL(`?${new URLSearchParams({ key, value })}`, this.instances.get(ip)!.admin);
    return this.waitFor(`a write through ${ip}`, async () => (await fetch(url, { method: 'PUT' })).json());
  }

  expectNoCrashOrOverlap(): void {
    const { journal } = this;
    expect(this.#crashes).toEqual([]);
    const tokens = journal.map(({ token }) => token);
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    expect(new Set(journal.map(({ ip, token }) => `${ip} ${token}`)).size).toBe(new Set(tokens).size);
  }

  /** Replaces one node at a time. Returns the node that warned with `CANNOT_SEND` before its gate opened, if any. */
  async deploy(release: NodeJS.ProcessEnv = {}): Promise<string | null> {
    for (const ip of MEMBERS) {
      await this.stop(ip, 'SIGTERM');
      await this.start(ip, release);
      const { run } = this.instances.get(ip)!;
      const verdict = await this.waitFor(`the gate of ${ip}`, async () =>
        (await this.gate(ip)).ok ? 'open' : /CANNOT_SEND/.test(run.output) && 'closed',
      );
      if (verdict === 'closed') return ip;
    }
    return null;
  }

  /** Waits for the job to write again, with a token above `token`. */
  nextWrite(token = 0): Promise<Fleet['journal'][number]> {
    const { length } = this.journal;
    return this.waitFor(
      'the job',
      () => this.journal.slice(length).find((write) => write.token > token) ?? null,
    );
  }

  waitFor<T>(what: string, probe: Parameters<typeof until<T>>[0]): Promise<T> {
    return until(probe, () =>
      [what, ...[...this.instances.values()].map(({ run }) => run.output)].join('\n'),
    );
  }
}
