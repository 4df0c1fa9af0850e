import { checkOption } from '../core/errors.ts';
import { Membership } from '../core/membership.ts';
import { resolveTiming } from '../core/timing.ts';
import {
  checkMethods,
  checkOptionNames,
  type ResolvedRuntimeOptions,
  type RuntimeOptions,
  refuseUnsafeDefaults,
  resolveRuntimeOptions,
} from '../runtime/options/options.ts';
import { type GroupStore, MemoryGroupStore } from './group-store.ts';

/** Options of a `RaftHost`. `ip` and `members` identify the hosts and apply to every group. */
export interface RaftHostOptions extends RuntimeOptions {
  /**
   * Stores the terms and votes of all groups. Required, unless `NODE_ENV` is `development` or `test`.
   * @default a new MemoryGroupStore, which is empty after each restart
   */
  readonly store?: GroupStore;
  /**
   * Sets the election timeout and the timing derived from it. Use `service` (5 s) for a process that also
   * serves requests, `lan` (500 ms) for a mostly idle process, and `wan` (5 s) for a slow network.
   * @default 'lan'
   */
  readonly preset?: 'lan' | 'service' | 'wan';
  /** Spreads group leadership evenly over the reachable hosts with the highest priority. @default true */
  readonly balance?: boolean;
}

export interface ResolvedHostOptions extends Omit<ResolvedRuntimeOptions, 'members'> {
  /** Shared by all groups. */
  readonly members: Membership;
  readonly store: GroupStore;
  readonly balance: boolean;
}

/**
 * Validates the options of a host and applies their defaults.
 *
 * @throws RaftError `BAD_OPTION` naming the option
 */
export function resolveHostOptions(options: RaftHostOptions): ResolvedHostOptions {
  checkOptionNames('RaftHost', options, ['store', 'balance']);
  const { store = new MemoryGroupStore(), balance = true } = options;
  const preset: string | undefined = options.preset;
  checkOption('preset', preset !== 'nacos', 'lan, service or wan (Nacos does not support groups)', preset);
  checkOption('balance', typeof balance === 'boolean', 'true or false', balance);
  checkMethods('store', store, 'a GroupStore', ['open', 'save', 'close']);
  const shared = resolveRuntimeOptions(options);
  // Elections are slower when thousands run at once. Wait longer before retrying or letting the next
  // candidate start, so that a slow election can finish.
  const { leaderTimeoutMs } = shared.timing;
  const { staggerMs = leaderTimeoutMs, randomMs = leaderTimeoutMs } = options;
  const timing = resolveTiming({ ...shared.timing, staggerMs, randomMs });
  refuseUnsafeDefaults(shared, options.store, { durable: 'FileGroupStore', memory: 'MemoryGroupStore' });
  return { ...shared, members: Membership.of(shared.members), store, balance, timing };
}
