import { checkOption, RaftError } from '../core/errors.js';
import { Membership } from '../core/membership.js';
import { resolveTiming, type Timing } from '../core/timing.js';
import { hasMethods, type RaftNodeOptions, type ResolvedOptions, resolveOptions } from '../node/options.js';
import { type GroupStore, MemoryGroupStore } from './group-store.js';

/** The options that hosts share with nodes; `ip` and `members` are those of the hosts, the same for all groups. */
type SharedOptions = Pick<
  RaftNodeOptions,
  | 'ip'
  | 'members'
  | 'transport'
  | 'bootstrap'
  | 'rejoin'
  | 'stopOnSignals'
  | 'handoverMs'
  | 'clock'
  | 'random'
  | keyof Timing
>;

/** Options of a `RaftHost`. You can set single times of `Timing`, with or without a preset. */
export interface RaftHostOptions extends SharedOptions {
  /** Where the host keeps the terms and votes of all groups. @default a new MemoryGroupStore, which is empty after each restart */
  readonly store?: GroupStore;
  /** Times that fit together. `lan`: L = 500 ms. `wan`: L = 5 s. @default 'lan' */
  readonly preset?: 'lan' | 'service' | 'wan';
  /**
   * Whether hosts hand groups over until all reachable hosts of the highest priority lead equally many.
   * @default true
   */
  readonly balance?: boolean;
}

export interface ResolvedHostOptions extends Omit<ResolvedOptions, 'members' | 'store'> {
  /** Shared by all groups. */
  readonly members: Membership;
  readonly store: GroupStore;
  readonly balance: boolean;
}

const NOT_OF_HOSTS = ['nacosDatums', 'rules', 'registry', 'sendBeatOnly', 'releaseOnDisconnect'] as const;

/**
 * Fills in the defaults and checks everything that can be checked before the start.
 *
 * @throws RaftError `BAD_OPTION` naming the option, what was expected and what came
 */
export function resolveHostOptions(options: RaftHostOptions): ResolvedHostOptions {
  checkOption('options', typeof options === 'object' && options !== null, 'an object', options);
  for (const name of NOT_OF_HOSTS)
    if (name in options)
      throw new RaftError('BAD_OPTION', `${name}: expected none, as only nodes have this option`);
  const { store = new MemoryGroupStore(), balance = true, ...shared } = options;
  if ((shared.preset as string | undefined) === 'nacos')
    throw new RaftError(
      'BAD_OPTION',
      "preset: expected 'lan' or 'wan', got 'nacos'; original peers know no groups",
    );
  checkOption('balance', typeof balance === 'boolean', 'true or false', balance);
  checkOption('store', hasMethods(store, 'open', 'save', 'close'), 'a GroupStore, with open, save and close');
  const resolved = resolveOptions(shared);
  // Thousands of groups may need an election at the same time, and that takes longer. The next followers must not interfere
  // meanwhile, nor those that failed try again at once.
  const { leaderTimeoutMs } = resolved.timing;
  const { staggerMs = leaderTimeoutMs, randomMs = leaderTimeoutMs } = options;
  const timing = resolveTiming({ ...resolved.timing, staggerMs, randomMs });
  return { ...resolved, members: Membership.of(resolved.members), store, balance, timing };
}
