import { mkdir } from 'node:fs/promises';
import { connect } from 'node:net';
import { feed, run } from './commands.ts';
import { until } from './until.ts';

/** The conditions on a host's link, in both directions. */
export interface LinkConditions {
  readonly delayMs: number;
  /** Delay variation, which reorders packets. */
  readonly jitterMs: number;
  readonly lossPercent: number;
  readonly duplicatePercent: number;
}

/** The directory in which `ip netns` keeps named network namespaces. */
const NAMESPACES = '/run/netns';
/** Matches any wirefilter status except 1000, which means success. */
const ERROR_STATUS = /\n1(?!000 )\d{3} /;
const TABLE = 'table inet partitions { chain input { type filter hook input priority 0; }; }';

/**
 * Connects hosts 1 to `count`, each in a network namespace, to a switch. Links delay, drop, duplicate and
 * reorder packets with VDE's `wirefilter`, because not every kernel has netem. Partitions use the receiver's
 * firewall.
 *
 * Use this only in a process with its own mount, network and pid namespaces, which guarantee cleanup.
 */
export class Network {
  readonly #directory: string;
  readonly #count: number;

  constructor(directory: string, count: number) {
    this.#directory = directory;
    this.#count = count;
  }

  get hosts(): readonly number[] {
    return Array.from({ length: this.#count }, (_, at) => at + 1);
  }

  async build(): Promise<void> {
    await mkdir(NAMESPACES, { recursive: true });
    await run('mount', '-t', 'tmpfs', 'none', NAMESPACES);
    await run('vde_switch', '-s', `${this.#directory}/hub`, '-d');
    for (const host of this.hosts) await this.#addHost(host);
  }

  addressOf(host: number): string {
    return `10.77.0.${host}`;
  }

  /** Returns the command that runs a program on a host. */
  inside(host: number): [program: string, ...args: string[]] {
    return ['nsenter', `--net=${NAMESPACES}/${nameOf(host)}`];
  }

  /** Sets a link's conditions. Omitted properties are reset. */
  async shape(host: number, wire: Partial<LinkConditions>): Promise<void> {
    const { delayMs = 0, jitterMs = 0, lossPercent = 0, duplicatePercent = 0 } = wire;
    await this.#sendCommands(host, [
      `delay ${delayMs}+${jitterMs}`,
      `loss ${lossPercent}`,
      `dup ${duplicatePercent}`,
    ]);
  }

  /** Drops everything that host `from` sends to host `to`. */
  async cut(from: number, to: number): Promise<void> {
    await this.#firewall(to, `add rule inet partitions input ip saddr ${this.addressOf(from)} drop`);
  }

  async heal(to: number): Promise<void> {
    await this.#firewall(to, 'flush chain inet partitions input');
  }

  async #addHost(host: number): Promise<void> {
    const name = nameOf(host);
    const ownSwitch = `${this.#directory}/switch-${host}`;
    await run('ip', 'netns', 'add', name);
    await run(...this.inside(host), 'vde_switch', '-s', ownSwitch, '-t', 'wire', '-d');
    await until('the wire is there', () => run('ip', '-n', name, 'link', 'show', 'wire').then(() => true));
    await run('ip', '-n', name, 'address', 'add', `${this.addressOf(host)}/24`, 'dev', 'wire');
    for (const device of ['lo', 'wire']) await run('ip', '-n', name, 'link', 'set', device, 'up');
    const plugs = `${ownSwitch}:${this.#directory}/hub`;
    await run('wirefilter', '-v', plugs, '-M', this.#controlOf(host), '--nofifo', '--daemon');
    await this.#firewall(host, TABLE);
  }

  #controlOf(host: number): string {
    return `${this.#directory}/wire-${host}`;
  }

  #firewall(host: number, rules: string): Promise<void> {
    return feed(rules, ...this.inside(host), 'nft', '-f', '-');
  }

  /** Sends commands to wirefilter, one at a time. */
  async #sendCommands(host: number, commands: readonly string[]): Promise<void> {
    const control = connect(this.#controlOf(host));
    const remaining = [...commands];
    let received = '';
    for await (const chunk of control.setEncoding('latin1')) {
      received += chunk;
      if (!received.endsWith('VDEwf$ ')) continue;
      if (ERROR_STATUS.test(received)) throw new Error(`wirefilter rejected ${commands}: ${received}`);
      received = '';
      const command = remaining.shift();
      if (command === undefined) break;
      control.write(`${command}\n`);
    }
  }
}

function nameOf(host: number): string {
  return `host-${host}`;
}
