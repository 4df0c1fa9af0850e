import { checkOption, RaftError } from '../core/errors.ts';
import { Membership } from '../core/membership.ts';
import { REGISTRY_LIMITS, type RegistryLimits } from '../core/registry/limits.ts';
import { RULES, type RulesName } from '../core/rules.ts';
import {
  checkMethods,
  checkOptionNames,
  hasMethods,
  type PresetName,
  type ResolvedRuntimeOptions,
  type RuntimeOptions,
  refuseUnsafeDefaults,
  resolveRuntimeOptions,
} from '../runtime/options/options.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { MemoryStore } from '../runtime/store/memory-store.ts';
import type { RaftStore } from '../runtime/store/store.ts';
import type { Transport } from '../runtime/transport.ts';
import { MAX_KEY_LENGTH, MAX_VALUE_LENGTH } from '../wire/data.ts';
import { messageCapacity } from '../wire/limits.ts';
import type { NacosDatumStore } from './nacos/store.ts';

/** Options of a `RaftNode`. Individual `Timing` options override the preset. */
export interface RaftNodeOptions extends RuntimeOptions {
  /**
   * Stores this node's term, vote and data. Required, unless `NODE_ENV` is `development` or `test`.
   * @default a new MemoryStore, which is empty after each restart
   */
  readonly store?: RaftStore;
  /**
   * Stores the data shared with original Nacos peers; requires `rules: 'nacos'`. Required with a durable
   * `store`, because a node that keeps its term but loses its data can erase the data on every other node.
   * @default none: the data is lost at each restart
   */
  readonly nacosDatums?: NacosDatumStore;
  /**
   * Sets the election timeout and the timing derived from it. Use `service` (5 s) for a process that also
   * serves requests, `lan` (500 ms) for a mostly idle process, and `wan` (5 s) for a slow network. `nacos`
   * selects the timing (15 s) and rules of Nacos.
   * @default 'lan'
   */
  readonly preset?: PresetName;
  /**
   * Use `nacos` to share a cluster with original Nacos peers. Only their guarantees then apply: split brain
   * can last for minutes.
   * @default 'raftbeat', or 'nacos' with that preset
   */
  readonly rules?: RulesName;
  /**
   * Enables the registry, a replicated key-value store: `true`, or the limits to override. Must match on all
   * nodes.
   * @default false
   */
  readonly registry?: boolean | Partial<RegistryLimits>;
  /**
   * With a registry, lets the leader restore the voting rights of a voter that lost its store. The voter must
   * have caught up, and the cluster must still have a quorum. With `false`, remove, add and promote the node
   * yourself. The leader's setting applies, so use the same value on all nodes.
   * @default true
   */
  readonly readmit?: boolean;
  /**
   * With a registry, prevents the removal of the last voter whose priority is above 0: `removePeer` rejects
   * with `BAD_TARGET`. Without such a voter, no leader can be elected. The leader's setting applies, so use
   * the same value on all nodes.
   * @default false
   */
  readonly requireElectable?: boolean;
  /** Sends heartbeats without data, as in Nacos; see `RaftNode.sendBeatOnly`. @default false */
  readonly sendBeatOnly?: boolean;
  /**
   * Experimental. Treats a closed connection to the leader as a crash, so failover takes a few round trips.
   * If a quorum loses its connections to a live leader, there can be two leaders for up to one lease, and
   * only fencing tokens protect your data. Must match on all nodes.
   * @default false
   */
  readonly releaseOnDisconnect?: boolean;
}

export interface ResolvedOptions extends ResolvedRuntimeOptions {
  readonly store: RaftStore;
  readonly nacosDatums: NacosDatumStore | null;
  readonly rules: RulesName;
  readonly registry: RegistryLimits | undefined;
  readonly readmit: boolean;
  readonly requireElectable: boolean;
  readonly sendBeatOnly: boolean;
  readonly releaseOnDisconnect: boolean;
}

const NODE_KEYS: readonly (keyof RaftNodeOptions)[] = [
  'store',
  'nacosDatums',
  'rules',
  'registry',
  'readmit',
  'requireElectable',
  'sendBeatOnly',
  'releaseOnDisconnect',
];

/**
 * Validates the options of a node and applies their defaults.
 *
 * @throws RaftError `BAD_OPTION` naming the option
 */
export function resolveOptions(options: RaftNodeOptions): ResolvedOptions {
  checkOptionNames('RaftNode', options, NODE_KEYS);
  const { rules = options.preset === 'nacos' ? 'nacos' : 'raftbeat' } = options;
  const { store = new MemoryStore(), nacosDatums = null } = options;
  const {
    readmit = true,
    requireElectable = false,
    sendBeatOnly = false,
    releaseOnDisconnect = false,
  } = options;
  checkOption('rules', Object.hasOwn(RULES, rules), `one of ${Object.keys(RULES).join(', ')}`, rules);
  checkMethods('store', store, 'a RaftStore', ['open', 'save', 'close']);
  if (nacosDatums !== null) {
    const isStore = hasMethods(nacosDatums, 'open', 'write', 'remove', 'close');
    const expected = "a NacosDatumStore together with rules: 'nacos'";
    checkOption('nacosDatums', isStore && rules === 'nacos', expected, nacosDatums);
  }
  checkOption('readmit', typeof readmit === 'boolean', 'true or false', readmit);
  checkOption('requireElectable', typeof requireElectable === 'boolean', 'true or false', requireElectable);
  checkOption('sendBeatOnly', typeof sendBeatOnly === 'boolean', 'true or false', sendBeatOnly);
  const mayRelease = releaseOnDisconnect === false || (releaseOnDisconnect === true && rules === 'raftbeat');
  const allowed = rules === 'nacos' ? "false with rules: 'nacos'" : 'true or false';
  checkOption('releaseOnDisconnect', mayRelease, allowed, releaseOnDisconnect);
  const registry = resolveRegistry(options.registry, rules, store);
  const shared = resolveRuntimeOptions(options, registry !== undefined);
  if (rules === 'nacos' && store.durable && nacosDatums === null)
    throw new RaftError(
      'BAD_OPTION',
      'nacosDatums is required with the Nacos rules and a durable store, because a node that keeps its term but loses its data can erase the data on every node. Pass new NacosDatumFiles(directory) from raftbeat/nacos',
    );
  refuseUnsafeDefaults(shared, options.store, { durable: 'FileStore', memory: 'MemoryStore' });
  return {
    ...shared,
    store,
    nacosDatums,
    rules,
    registry: registry && fitToTransport(registry, shared.transport),
    readmit,
    requireElectable,
    sendBeatOnly,
    releaseOnDisconnect,
  };
}

/** Upper bounds set by the wire format. */
const WIRE_LIMITS: Readonly<Partial<Record<string, number>>> = {
  maxKeyLength: MAX_KEY_LENGTH,
  maxValueLength: MAX_VALUE_LENGTH,
} satisfies Partial<RegistryLimits>;

function resolveRegistry(
  given: RaftNodeOptions['registry'],
  rules: RulesName,
  store: RaftStore,
): RegistryLimits | undefined {
  if (given === undefined || given === false) return undefined;
  const isObject = typeof given === 'object' && given !== null;
  checkOption('registry', given === true || isObject, 'true, false, or an object of limits', given);
  checkOption('registry', rules === 'raftbeat', "false with rules: 'nacos' (use node.nacos instead)", given);
  checkOption(
    'store',
    hasMethods(store, 'fold'),
    'a store with a fold method, which the registry requires',
    store,
  );
  const overrides = given === true ? {} : given;
  checkUnknownOptions('registry', overrides, Object.keys(REGISTRY_LIMITS));
  const defined = Object.entries(overrides).filter(([, value]) => value !== undefined);
  const limits = { ...REGISTRY_LIMITS, ...Object.fromEntries(defined) };
  for (const [name, value] of Object.entries(limits)) {
    checkOption(`registry.${name}`, Number.isSafeInteger(value) && value > 0, 'an integer above 0', value);
    const max = WIRE_LIMITS[name] ?? Infinity;
    checkOption(`registry.${name}`, value <= max, `at most ${max}`, value);
  }
  return limits;
}

/** Caps registry messages at the transport's request size, allowing three bytes per character. */
function fitToTransport(limits: RegistryLimits, { maxRequestBytes }: Transport): RegistryLimits {
  return { ...limits, maxMessageSize: Math.min(limits.maxMessageSize, messageCapacity(maxRequestBytes)) };
}

/** Whether the `members` option names this node as the only voter. */
export function listsOnlyItself({ ip, members }: ResolvedOptions): boolean {
  const { voters } = Membership.of(members);
  return voters.length === 1 && voters[0]?.ip === ip;
}
