import type { LinkWeather } from '../../src/testing/sim/faults.ts';
import type { SimNetwork } from '../../src/testing/sim/network.ts';
import type { LinkFault } from './picture.ts';

/** Maps an action name to the network fault that the action injects. */
const BEGINS: Readonly<Record<string, LinkFault>> = { cut: 'cut', slow: 'slow', lossy: 'lossy' };
const ENDS: Readonly<Record<string, LinkFault>> = { join: 'cut', fast: 'slow', clean: 'lossy' };

const WEATHERS: Readonly<Record<LinkFault, LinkWeather>> = {
  cut: { loss: 1 },
  slow: { jitterMs: 150 },
  lossy: { loss: 0.4 },
};

/** Tracks the network faults that the user has injected. */
export class LinkFaults {
  readonly #network: SimNetwork;
  readonly #ips: readonly string[];
  readonly #active = new Map<string, LinkWeather>();

  constructor(network: SimNetwork, ips: readonly string[]) {
    this.#network = network;
    this.#ips = ips;
  }

  /** The injected faults, each with its target, such as `cut:a-b`. */
  get active(): ReadonlySet<string> {
    return new Set(this.#active.keys());
  }

  has(fault: LinkFault, from: string, to: string): boolean {
    return [from, to, `${from}-${to}`, `${to}-${from}`, `${from}_${to}`].some((target) =>
      this.#active.has(`${fault}:${target}`),
    );
  }

  /** Injects or clears a fault. Returns whether anything changed. */
  change(verb: string, target: string): boolean {
    const begun = BEGINS[verb];
    const ended = ENDS[verb];
    if (begun !== undefined) return this.#begin(begun, target);
    return ended !== undefined && this.#end(ended, target);
  }

  #begin(fault: LinkFault, target: string): boolean {
    const key = `${fault}:${target}`;
    if (this.#active.has(key)) return false;
    // Copy the settings, because the simulator removes a network fault by object identity, and faults can
    // overlap.
    const weather = { ...WEATHERS[fault] };
    this.#active.set(key, weather);
    for (const [from, to] of this.#directions(target)) this.#network.addWeather(from, to, weather);
    return true;
  }

  #end(fault: LinkFault, target: string): boolean {
    const key = `${fault}:${target}`;
    const weather = this.#active.get(key);
    if (weather === undefined) return false;
    this.#active.delete(key);
    for (const [from, to] of this.#directions(target)) this.#network.removeWeather(from, to, weather);
    return true;
  }

  #directions(target: string): readonly (readonly [string, string])[] {
    const [one = '', other] = target.split(/[-_]/);
    if (other === undefined)
      return this.#ips.filter((ip) => ip !== one).flatMap((ip) => [[one, ip] as const, [ip, one] as const]);
    return target.includes('_')
      ? [[one, other]]
      : [
          [one, other],
          [other, one],
        ];
  }
}
