// Three processes of the packed package on Mosquitto, through an outage, a crash and two rolling deploys.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import type { checkVoters } from 'raftbeat';
import { expect, test } from 'vitest';
import { ROOT } from '../../../docs/documents.js';
import { cleanups } from '../../../support/cleanups.js';
import { isInstalled } from '../../../support/debian.js';
import { freeAddress } from '../../../support/ports.js';
import { Run, until } from '../../../support/runs.js';
import { MOSQUITTO, Server } from '../../../support/servers/server.js';
import { tarball } from '../../../support/tarball.js';
import { makeDirectory } from '../../../support/temp-directory.js';

const MEMBERS = ['a', 'b', 'c'];

/** Creates a project with the packed package and the service, and returns its directory. */
async function install(): Promise<string> {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const modules = join(directory, 'node_modules');
  mkdirSync(join(modules, 'raftbeat'), { recursive: true });
  execFileSync('tar', ['-xzf', tarball(), '--strip-components=1', '-C', join(modules, 'raftbeat')]);
  for (const name of ['debug', 'eventemitter3', 'mqtt'])
    symlinkSync(join(ROOT, 'node_modules', name), join(modules, name));
  const source = readFileSync(new URL('service.ts', import.meta.url), 'utf8');
  writeFileSync(join(directory, 'main.mjs'), transformSync(source, { loader: 'ts' }).code);
  writeFileSync(join(directory, 'journal'), '');
  return directory;
}

class Fleet {
  /** The output of each process that exited without being told to. */
  readonly crashes: string[] = [];
  readonly instances = new Map<string, { readonly run: Run; readonly admin: URL }>();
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

  async start(ip: string, release = 'good'): Promise<void> {
    const admin = new URL(`http://${await freeAddress()}`);
    const env = {
      BUS_URL: `mqtt://${this.#broker.address}`,
      JOURNAL: 'journal',
      PORT: admin.port,
      RELEASE: release,
      RAFTBEAT_MEMBERS: MEMBERS.join(),
      RAFTBEAT_ADDRESS: ip,
      RAFTBEAT_TIMEOUT_MS: '1500',
    };
    const run = new Run(['main.mjs'], env, this.#directory);
    cleanups.push(() => run[Symbol.asyncDispose]());
    this.instances.set(ip, { run, admin });
    void run.ends().then(() => this.instances.get(ip)?.run === run && this.crashes.push(run.output));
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

  /** Replaces one node at a time. Returns the node that warned with `CANNOT_SEND` before its gate opened, if any. */
  async deploy(release: string): Promise<string | null> {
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

test.runIf(await isInstalled('mosquitto'))(
  'a job survives a broker restart, kill -9 and a deploy, and the gate stops a release that cannot send',
  async () => {
    const broker = await Server.start(MOSQUITTO);
    cleanups.push(() => broker.end());
    const fleet = new Fleet(await install(), broker);
    const healthy = () => fleet.waitFor('an open gate', async () => (await fleet.gate('a')).ok);
    await Promise.all(MEMBERS.map((ip) => fleet.start(ip)));
    await healthy();
    const first = await fleet.nextWrite();

    await broker.end();
    for (const { run } of fleet.instances.values()) await run.says(/NO_LEADER/);
    await broker.restart();
    const second = await fleet.nextWrite(first.token);

    await fleet.stop(second.ip, 'SIGKILL');
    const third = await fleet.nextWrite(second.token);
    await fleet.start(second.ip);
    await healthy();

    expect(await fleet.deploy('good')).toBeNull();
    await fleet.nextWrite(third.token);

    expect(await fleet.deploy('broken')).toBe('a');
    for (const ip of MEMBERS)
      await expect
        .poll(async () => JSON.stringify(await fleet.gate(ip)))
        .toMatch(/"ok":false.*this release cannot send/);
    await fleet.nextWrite();
    expect(await fleet.deploy('good')).toBeNull();
    await fleet.nextWrite();

    const { journal, crashes } = fleet;
    expect(crashes).toEqual([]);
    const tokens = journal.map(({ token }) => token);
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    expect(new Set(journal.map(({ ip, token }) => `${ip} ${token}`)).size).toBe(new Set(tokens).size);
  },
);
