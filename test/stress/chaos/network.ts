import { mkdir } from 'node:fs/promises';
import { connect } from 'node:net';
import { feed, run } from './commands.js';
import { until } from './until.js';

/** How the wire of a host treats packets in both directions. */
export interface Wire {
  readonly delayMs: number;
  /** How much the delay varies, so that packets overtake each other. */
  readonly jitterMs: number;
  readonly lossPercent: number;
  readonly duplicatePercent: number;
}

/** Where `ip netns` keeps its names. */
const NAMESPACES = '/run/netns';
/** The answer of a wire to an order that it does not accept; 1000 means that it does. */
const REFUSED = /\n1(?!000 )\d{3} /;
const TABLE = 'table inet storm { chain input { type filter hook input priority 0; }; }';

/**
 * Hosts 1 to `count`, each in a network namespace with one interface, connected to a switch. The wires delay, lose, repeat and reorder packets
 * (by `wirefilter` of VDE, because not every kernel has netem). Connections are cut by the firewall of the receiving host.
 *
 * Use it only in a process with its own mount, network and pid namespaces, so that nothing is left of it afterwards.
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

  /** Changes the wire of a host. Every property that is left out becomes perfect. */
  async shape(host: number, wire: Partial<Wire>): Promise<void> {
    const { delayMs = 0, jitterMs = 0, lossPercent = 0, duplicatePercent = 0 } = wire;
    await this.#order(host, [
      `delay ${delayMs}+${jitterMs}`,
      `loss ${lossPercent}`,
      `dup ${duplicatePercent}`,
    ]);
  }

  /** Drops everything that host `from` sends to host `to`. */
  async cut(from: number, to: number): Promise<void> {
    await this.#firewall(to, `add rule inet storm input ip saddr ${this.addressOf(from)} drop`);
  }

  async uncut(to: number): Promise<void> {
    await this.#firewall(to, 'flush chain inet storm input');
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

  /** Sends orders to a wire, each as soon as it has accepted the one before. */
  async #order(host: number, orders: readonly string[]): Promise<void> {
    const control = connect(this.#controlOf(host));
    const left = [...orders];
    let heard = '';
    for await (const chunk of control.setEncoding('latin1')) {
      heard += chunk;
      if (!heard.endsWith('VDEwf$ ')) continue;
      if (REFUSED.test(heard)) throw new Error(`${orders} was refused: ${heard}`);
      heard = '';
      const order = left.shift();
      if (order === undefined) break;
      control.write(`${order}\n`);
    }
  }
}

function nameOf(host: number): string {
  return `host-${host}`;
}
