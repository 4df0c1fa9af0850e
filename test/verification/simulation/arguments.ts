// Turns the arguments of `npm run sim` into the options of each run.
import { parseArgs } from 'node:util';
import type { SimOptions } from 'raftbeat/testing';

/** One worker's share of the seeds. */
export interface Share {
  readonly seeds: readonly number[];
  readonly peers: readonly number[];
  readonly hours: number;
  /** Every nth seed uses a registry. With 0, no seed does. */
  readonly registryEvery: number;
  /**
   * The number of groups per host. With 0, nodes run instead of hosts. With null, some seeds run 1 to 6
   * groups.
   */
  readonly groups: number | null;
  /** Whether the nodes use `releaseOnDisconnect`. */
  readonly release: boolean;
  /** Whether heartbeats are broadcast. */
  readonly broadcasts: boolean;
}

export const MAX_WORKERS = 2;
/** By default, only one in this many seeds uses a registry, because those runs are slower. */
const REGISTRY_EVERY = 8;

/** By default, one in this many seeds uses groups. */
const GROUPS_EVERY = 4;

/** Returns the number of groups for a seed. A seed that uses a registry has no groups. */
function groupsOf(seed: number, { groups, registryEvery }: Share): number {
  if (groups !== null) return groups;
  const isOther = registryEvery > 0 && seed % registryEvery === 0;
  return seed % GROUPS_EVERY === 0 && !isOther ? 1 + (Math.floor(seed / (2 * GROUPS_EVERY)) % 6) : 0;
}

export function optionsOf(seed: number, share: Share): SimOptions {
  const { peers, hours, registryEvery, release, broadcasts } = share;
  return {
    seed,
    hours,
    // Change the cluster size only every few seeds, so that each size runs with plain elections, a registry
    // and groups.
    peers: peers[Math.floor(seed / REGISTRY_EVERY) % peers.length] ?? 3,
    registry: registryEvery > 0 && seed % registryEvery === 0,
    groups: groupsOf(seed, share),
    releaseOnDisconnect: release,
    broadcasts,
  };
}

export function number(name: string, given: string | undefined, fallback: number): number {
  const value = given === undefined ? fallback : Number(given);
  if (Number.isFinite(value) && value > 0) return value;
  throw new TypeError(`--${name} must be a number above 0, not ${given}`);
}

export function sharesOf(args: string[]): readonly Share[] {
  const { values } = parseArgs({
    args,
    options: {
      seeds: { type: 'string' },
      seed: { type: 'string' },
      peers: { type: 'string' },
      hours: { type: 'string' },
      workers: { type: 'string' },
      registry: { type: 'boolean' },
      elections: { type: 'boolean' },
      groups: { type: 'string' },
      release: { type: 'boolean' },
      broadcasts: { type: 'boolean' },
    },
  });
  if (values.registry === true && values.elections === true)
    throw new TypeError('--registry and --elections cannot be given together');
  if (values.groups !== undefined && (values.registry === true || values.elections === true))
    throw new TypeError('--groups cannot be given together with --registry or --elections');
  const count = number('seeds', values.seeds, values.seed === undefined ? 1_000 : 1);
  const first = number('seed', values.seed, 1);
  const peers = (values.peers ?? '1,2,3,5,7').split(',').map((size) => number('peers', size, 3));
  const hours = number('hours', values.hours, 0.01);
  const workers = Math.min(MAX_WORKERS, count, number('workers', values.workers, MAX_WORKERS));
  const isPlain = values.elections === true || values.groups !== undefined;
  const registryEvery = values.registry === true ? 1 : isPlain ? 0 : REGISTRY_EVERY;
  const groups = values.groups === undefined ? null : number('groups', values.groups, 1);
  return Array.from({ length: workers }, (_, worker) => ({
    // Give each worker a contiguous range, because only even seeds have a registry or groups, which take longest.
    seeds: Array.from({ length: count }, (__, at) => first + at).filter(
      (_seed, at) => Math.floor((at * workers) / count) === worker,
    ),
    peers,
    hours,
    registryEvery,
    groups: isPlain || values.registry === true ? (groups ?? 0) : null,
    release: values.release === true,
    broadcasts: values.broadcasts === true,
  }));
}
