import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { RaftReply, RaftRequest } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { buildProgram } from '../../support/bundled.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const HERE = fileURLToPath(new URL('.', import.meta.url));
/**
 * The directory for the simulated machines. It is inside node_modules, so that the service can resolve its
 * imports.
 */
const CACHE_DIR = join(ROOT, 'node_modules/.cache/raftbeat');
const MANUAL = ['operations', 'recovery']
  .map((page) => readFileSync(join(ROOT, `src/docs/${page}.md`), 'utf8'))
  .join('\n');
const UNIT = readFileSync(join(ROOT, 'examples/deployment/raftbeat@.service'), 'utf8');
const SERVICE = join(ROOT, 'examples/deployment/service-with-discovery.ts');
export const SECRET = 'a secret of some length';
/**
 * The subnet that the manual uses. Tests map it into 127.0.0.0/8, because Linux treats that whole range as
 * loopback addresses.
 */
const NETWORK = '10.0.0.';
/** A preload script that makes each service exit when the test process exits. */
const WATCHING = `setInterval(() => { try { process.kill(${process.pid}, 0) } catch { process.exit() } }, 500).unref()`;
/** A command that takes longer than this is considered hung. */
const COMMAND_TIMEOUT_MS = 50_000;

/** Returns the command blocks under a heading of the manual. */
export function commandsBelow(heading: string): readonly string[] {
  const section = MANUAL.split(/^##+ /m).find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`the manual has no section '${heading}'`);
  return [...section.matchAll(/^```sh\n([\s\S]*?)^```/gm)].map(([, block = '']) => block);
}

/**
 * Simulates the manual's machines, each with its own directory and loopback address, and runs the
 * manual's commands on them.
 */
export class Site implements AsyncDisposable {
  readonly #directory: string;
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.`;
  readonly #client: HttpTransport;
  /** The last octet of each machine's address. */
  readonly #machines = new Map<string, number>();

  private constructor(directory: string) {
    this.#directory = directory;
    const address = (ip: string): string => `${this.#network}${this.#machines.get(ip)}:7001`;
    this.#client = new HttpTransport({ listen: false, secret: SECRET, address });
  }

  /**
   * Starts three machines with or without a registry, and waits until all know a leader.
   *
   * @param service the program that each machine runs
   */
  static async open(hasRegistry: boolean, service: string = SERVICE): Promise<Site> {
    mkdirSync(CACHE_DIR, { recursive: true });
    const site = new Site(mkdtempSync(join(CACHE_DIR, 'site-')));
    await site.#installTools(service);
    const names = ['billing-0', 'billing-1', 'billing-2'];
    const peers = names.map((ip, at) => ({ ip, address: `${site.#network}${at + 1}:7001` }));
    const timeoutMs = hasRegistry ? 2_000 : 500;
    const environment = `RAFTBEAT_MEMBERS='${names.join(' ')}'\nRAFTBEAT_SECRET='${SECRET}'\nREGISTRY=${hasRegistry}\nRAFTBEAT_TIMEOUT_MS=${timeoutMs}\n`;
    for (const [at, name] of names.entries()) {
      site.#createMachine(name, at + 1);
      writeFileSync(site.path(name, 'etc/billing/peers.json'), JSON.stringify(peers));
      writeFileSync(site.path(name, 'etc/billing/environment'), environment);
    }
    for (const name of names) await site.type(name, `systemctl start raftbeat@${name}`);
    await site.waitForAgreement(1, 2, 3);
    return site;
  }

  /** Returns the path of a file on a machine. */
  path(name: string, file: string): string {
    return join(this.#directory, name, file);
  }

  /** Installs a new machine with an empty disk. If a machine with that name exists, it is replaced. */
  install(name: string, address: number): void {
    const config = readdirSync(this.path('billing-0', 'etc/billing'));
    rmSync(join(this.#directory, name), { recursive: true, force: true });
    this.#createMachine(name, address);
    for (const file of config)
      cpSync(this.path('billing-0', `etc/billing/${file}`), this.path(name, `etc/billing/${file}`));
  }

  /** Forgets a machine whose service has stopped. */
  retire(name: string): void {
    this.#machines.delete(name);
  }

  /** Changes a machine's address. Its service must be stopped. */
  move(name: string, address: number): void {
    this.#machines.set(name, address);
  }

  /** Crashes a machine and destroys its disk. */
  async loseDisk(name: string): Promise<void> {
    await this.crash(name);
    rmSync(this.path(name, 'var'), { recursive: true });
    mkdirSync(this.path(name, 'var/lib/billing'), { recursive: true });
  }

  /** Crashes a machine, keeping its disk. */
  async crash(name: string): Promise<void> {
    await this.type(name, `kill -9 $(cat ${this.path(name, `${name}.pid`)}); sleep 1`);
  }

  /**
   * Runs a command block from the manual. Each shell comment in the block names the machines that run the
   * commands below it.
   */
  async follow(block: string | undefined): Promise<void> {
    if (block === undefined) throw new Error('the manual has no such commands');
    for (const [, where = '', commands = ''] of block.matchAll(/^# (.*)\n((?:[^#].*\n)+)/gm))
      for (const name of this.#machinesIn(where)) await this.type(name, commands);
  }

  /** Runs `commands` in a new shell on a machine. @throws Error with the output if a command fails */
  async type(name: string, commands: string): Promise<string> {
    const [begin = ''] = commandsBelow('Setup');
    const machine = join(this.#directory, name);
    const env = {
      ...process.env,
      NODE_ENV: undefined, // as under systemd
      PATH: `${join(this.#directory, 'bin')}:${process.env['PATH']}`,
      HOSTNAME: name,
      MACHINE: machine,
      SERVICE: join(this.#directory, 'service.mjs'),
      NODE: process.execPath,
      WATCHING: `data:text/javascript,${encodeURIComponent(WATCHING)}`,
      UNIT_ENVIRONMENT: this.#localize(
        name,
        /^Environment=(.*)$/m.exec(UNIT)?.[1]?.replaceAll('%S', '/var/lib') ?? '',
      ),
      HOST: `${this.#network}${this.#machines.get(name)}`,
    };
    const script = this.#localize(name, `set -e\n${begin}\n${commands}`);
    const { stdout } = await promisify(execFile)('bash', ['-c', script], {
      env,
      timeout: COMMAND_TIMEOUT_MS,
    });
    return stdout;
  }

  /** Waits until the nodes at these addresses agree on a leader. */
  async waitForAgreement(...addresses: readonly number[]): Promise<void> {
    const urls = addresses.map((address) => `${this.#network}${address}:7001`).join(' ');
    await this.type('billing-0', `until npx raftbeat state ${urls}; do sleep 1; done`);
  }

  /** Sends a peer request to a machine's service. */
  ask(name: string, request: RaftRequest): Promise<RaftReply> {
    return this.#client.request(name, request, { signal: AbortSignal.timeout(5_000) }) as Promise<RaftReply>;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.stop();
    for (const name of this.#machines.keys())
      if (existsSync(this.path(name, `${name}.pid`))) await this.crash(name).catch(() => {});
    rmSync(this.#directory, { recursive: true });
  }

  /** Installs the tools that the commands need. */
  async #installTools(service: string): Promise<void> {
    await this.#client.start('operator', async () => ({
      code: 'UNSUPPORTED',
      message: 'this client accepts no requests',
    }));
    const bin = join(this.#directory, 'bin');
    mkdirSync(bin);
    symlinkSync(join(HERE, 'systemctl'), join(bin, 'systemctl'));
    const program = join(ROOT, 'dist/cli/main.js');
    writeFileSync(join(bin, 'npx'), `#!/bin/sh\nshift\nexec '${process.execPath}' '${program}' "$@"\n`, {
      mode: 0o755,
    });
    writeFileSync(join(bin, 'sleep'), '#!/bin/sh\nexec /bin/sleep 0.1\n', { mode: 0o755 });
    await buildProgram(service, join(this.#directory, 'service.mjs'));
  }

  #createMachine(name: string, address: number): void {
    this.#machines.set(name, address);
    for (const directory of ['etc/billing', 'var/lib/billing', 'opt/billing'])
      mkdirSync(this.path(name, directory), { recursive: true });
  }

  /**
   * Returns the machines that are named in one of the manual's shell comments. The word `anywhere` selects
   * the first machine, and `each other node` all but the newest.
   */
  #machinesIn(where: string): readonly string[] {
    if (where === 'anywhere') return ['billing-0'];
    if (where === 'on each other node in turn') return [...this.#machines.keys()].slice(0, -1);
    return where === 'on each machine' ? [...this.#machines.keys()] : (where.match(/billing-\d/g) ?? []);
  }

  /** Maps the manual's paths and addresses to the simulated ones. */
  #localize(name: string, text: string): string {
    return text
      .replaceAll(/\/(?=(?:etc|opt|var\/lib)\/billing)/g, `${join(this.#directory, name)}/`)
      .replaceAll('localhost', `${NETWORK}${this.#machines.get(name)}`)
      .replaceAll(NETWORK, this.#network)
      .replaceAll(NETWORK.replaceAll('.', '\\.'), this.#network.replaceAll('.', '\\.'));
  }
}
