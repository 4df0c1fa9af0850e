import { checkOption, RaftError } from '../core/errors.js';
import { checkIp, type Member, Membership } from '../core/membership.js';
import { REGISTRY_LIMITS, type RegistryLimits } from '../core/registry/limits.js';
import { RULES, type RulesName } from '../core/rules.js';
import { isSameIp } from '../core/spelling.js';
import { MAX_MS, resolveTiming, type Timing } from '../core/timing.js';
import { type Clock, systemClock } from '../runtime/clock.js';
import { ownProcess } from '../runtime/exit-signals.js';
import { MemoryStore } from '../runtime/store/memory-store.js';
import type { RaftStore } from '../runtime/store/store.js';
import type { Transport } from '../runtime/transport.js';
import { MAX_KEY_LENGTH, MAX_VALUE_LENGTH } from '../wire/data.js';
import { MESSAGE_FRAME_BYTES } from '../wire/limits.js';
import type { NacosDatumStore } from './nacos/store.js';

/** Times that fit together, by name. */
export type PresetName = 'lan' | 'service' | 'wan' | 'nacos';

/** Options of a `RaftNode`. You can set single times of `Timing`, with or without a preset. */
export interface RaftNodeOptions extends Partial<Timing> {
  /** The name of this peer: `host:port`, or any other name that the transport can find. It must be unique, and never change. */
  readonly ip: string;
  /**
   * All members, this peer included. Give all of them the same list: with different lists, each could elect a leader of its own. With a
   * registry the list only starts a new cluster, and `[]` is for a peer that joins later. @default this peer alone
   */
  readonly members?: readonly (string | Member)[];
  /** How peers reach each other. Required if there are other members. */
  readonly transport?: Transport;
  /** Where this peer keeps its term, its vote and its data. @default a new MemoryStore, which is empty after each restart */
  readonly store?: RaftStore;
  /**
   * Where this peer keeps the data of original Nacos peers; only with `rules: 'nacos'`. It must be as durable as `store`: a peer that kept
   * its term and lost its data can delete that of all others. @default none: the data is lost at each restart
   */
  readonly nacosDatums?: NacosDatumStore;
  /** Times that fit together. `lan`: L = 500 ms. `wan`: L = 5 s. `nacos`: the original's times (L = 15 s) and rules. @default 'lan' */
  readonly preset?: PresetName;
  /**
   * `nacos`: share a cluster with original Nacos peers, with only their guarantees: two peers may lead for minutes (section 5).
   * @default 'raftbeat', or 'nacos' with that preset
   */
  readonly rules?: RulesName;
  /**
   * Your word that the cluster is new: a majority of peers with empty stores may begin. Turn it off afterwards. Otherwise a majority that
   * lost its disks would begin a new cluster. @default false
   */
  readonly bootstrap?: boolean;
  /** How many others a peer with an empty store waits for: enough of them, or all (`strict`). @default 'majority' */
  readonly rejoin?: 'majority' | 'strict';
  /** Whether the cluster keeps data: `true`, or the limits that differ. Set the same on all members. @default false */
  readonly registry?: boolean | Partial<RegistryLimits>;
  /** Whether the leader's beats carry no data, as in Nacos; see `RaftNode.sendBeatOnly`. @default false */
  readonly sendBeatOnly?: boolean;
  /**
   * Experimental. Elects another leader within a few round trips after a crash, because the lost connections show it (D17). The danger:
   * if a majority loses its connections to a living leader, two peers may lead for up to one lease, and only fencing tokens keep them
   * apart. Set the same on all members. @default false
   */
  readonly releaseOnDisconnect?: boolean;
  /**
   * Stops this peer, which hands over leadership, before a signal ends the process. `true`: at SIGTERM and SIGINT; or a list of signals.
   * If your program has its own handler for the signal, that handler has to end the process. Refused in a worker thread, where no signal
   * arrives. @default false
   */
  readonly stopOnSignals?: boolean | readonly string[];
  /**
   * How long a planned handover (`stop`, `resign`, `stopOnSignals`) waits for the job of `whileLeader` to end before another process may
   * lead, in ms. From 0 to 2^31 - 1. With 0 two processes may work at the same time. `docker stop` kills after 10 s. @default 5000
   */
  readonly handoverMs?: number;
  /** Time and timers, for tests. @default the real ones */
  readonly clock?: Clock;
  /** Returns a random number from 0 to below 1, for tests. @default Math.random */
  readonly random?: () => number;
}

/** The options that are worked out, or may be missing. */
type Changed = keyof Timing | 'preset' | 'nacosDatums' | 'registry' | 'stopOnSignals';

export interface ResolvedOptions extends Required<Omit<RaftNodeOptions, Changed>> {
  /** Whether there is a transport to others, and no list of them. */
  readonly listsNobody: boolean;
  readonly nacosDatums: NacosDatumStore | null;
  readonly timing: Timing;
  readonly registry: RegistryLimits | undefined;
  readonly stopOnSignals: readonly string[];
}

/** What differs from the defaults, which are those of a LAN. */
const PRESETS: Readonly<Record<PresetName, Partial<Timing>>> = {
  lan: {},
  service: { leaderTimeoutMs: 5_000 },
  wan: { leaderTimeoutMs: 5_000 },
  nacos: { leaderTimeoutMs: 15_000, heartbeatMs: 5_000, randomMs: 5_000 },
};

const TIMING_KEYS = Object.keys(resolveTiming()) as readonly (keyof Timing)[];

const KEYS: ReadonlySet<string> = new Set<keyof RaftNodeOptions>([
  ...TIMING_KEYS,
  'ip',
  'members',
  'transport',
  'store',
  'nacosDatums',
  'preset',
  'rules',
  'bootstrap',
  'rejoin',
  'registry',
  'sendBeatOnly',
  'releaseOnDisconnect',
  'stopOnSignals',
  'handoverMs',
  'clock',
  'random',
]);

/**
 * Fills in the defaults and checks everything that can be checked before the start.
 *
 * @throws RaftError `BAD_OPTION` naming the option, what was expected and what came
 */
export function resolveOptions(options: RaftNodeOptions): ResolvedOptions {
  checkOption('options', typeof options === 'object' && options !== null, 'an object', options);
  for (const key of Object.keys(options))
    if (!KEYS.has(key))
      throw new RaftError('BAD_OPTION', `${key}: there is no such option; there are ${[...KEYS].join(', ')}`);
  checkIp('ip', options.ip);
  const { ip, preset = 'lan', bootstrap = false, rejoin = 'majority', nacosDatums = null } = options;
  const { clock = systemClock, random = Math.random, store = new MemoryStore() } = options;
  checkOption('preset', Object.hasOwn(PRESETS, preset), `one of ${Object.keys(PRESETS).join(', ')}`, preset);
  const { rules = preset === 'nacos' ? 'nacos' : 'raftbeat' } = options;
  checkOption('rules', Object.hasOwn(RULES, rules), `one of ${Object.keys(RULES).join(', ')}`, rules);
  checkOption('bootstrap', typeof bootstrap === 'boolean', 'true or false', bootstrap);
  checkOption('rejoin', rejoin === 'majority' || rejoin === 'strict', `'majority' or 'strict'`, rejoin);
  checkOption('random', typeof random === 'function', 'a function', random);
  checkOption('clock', hasMethods(clock, 'now', 'wallNow', 'setTimer', 'afterMail'), 'a Clock', clock);
  checkOption('store', hasMethods(store, 'open', 'save', 'close'), 'a RaftStore', store);
  if (nacosDatums !== null) {
    const isStore = hasMethods(nacosDatums, 'open', 'write', 'remove', 'close');
    const expected = "a NacosDatumStore, and only with rules: 'nacos'";
    checkOption('nacosDatums', isStore && rules === 'nacos', expected, nacosDatums);
  }
  const { sendBeatOnly = false, releaseOnDisconnect = false } = options;
  checkOption('sendBeatOnly', typeof sendBeatOnly === 'boolean', 'true or false', sendBeatOnly);
  const mayRelease = releaseOnDisconnect === false || (releaseOnDisconnect === true && rules === 'raftbeat');
  const whenToRelease = "true or false, and only false with rules: 'nacos'";
  checkOption('releaseOnDisconnect', mayRelease, whenToRelease, releaseOnDisconnect);
  const { handoverMs = 5_000 } = options;
  const isWait = Number.isFinite(handoverMs) && handoverMs >= 0 && handoverMs <= MAX_MS;
  checkOption('handoverMs', isWait, `a number of ms from 0 to ${MAX_MS}`, handoverMs);
  const registry = resolveRegistry(options.registry, rules, store);
  const members = resolveMembers(ip, options.members, registry !== undefined);
  const transport = resolveTransport(options.transport, Membership.of(members), ip);
  // A time that is given as undefined counts as not given.
  const given = TIMING_KEYS.filter((key) => options[key] !== undefined).map((key) => [key, options[key]]);
  const timing = resolveTiming({ ...PRESETS[preset], ...Object.fromEntries(given) });
  return {
    ip,
    members,
    listsNobody: options.members === undefined && options.transport !== undefined,
    transport,
    store,
    nacosDatums,
    rules,
    timing,
    bootstrap,
    rejoin,
    registry: registry && fitting(registry, transport),
    sendBeatOnly,
    releaseOnDisconnect,
    stopOnSignals: resolveSignals(options.stopOnSignals),
    handoverMs,
    clock,
    random,
  };
}

/** The limits that the messages of the registry have, too. */
const LONGEST: Readonly<Partial<Record<string, number>>> = {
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
  const noneOfNacos = "none with rules: 'nacos', which keep data in another way";
  checkOption('registry', rules === 'raftbeat', noneOfNacos, given);
  const storeOfData = 'a store that keeps data (with `fold`), as `registry` is on';
  checkOption('store', hasMethods(store, 'fold'), storeOfData, store);
  const limits = { ...REGISTRY_LIMITS, ...(given === true ? {} : given) };
  for (const [name, value] of Object.entries(limits)) {
    const isKnown = Object.hasOwn(REGISTRY_LIMITS, name);
    if (!isKnown) throw new RaftError('BAD_OPTION', `registry.${name}: there is no such limit`);
    checkOption(`registry.${name}`, Number.isSafeInteger(value) && value > 0, 'an integer above 0', value);
    const most = LONGEST[name] ?? Infinity;
    checkOption(`registry.${name}`, value <= most, `at most ${most}`, value);
  }
  return limits;
}

/** Limits the messages of the registry to what the transport carries. A character may take three bytes. */
function fitting(limits: RegistryLimits, { maxRequestBytes }: Transport): RegistryLimits {
  const most = Math.floor((maxRequestBytes ?? Infinity) / 3) - MESSAGE_FRAME_BYTES;
  return { ...limits, maxMessageSize: Math.max(1, Math.min(limits.maxMessageSize, most)) };
}

function resolveSignals(given: RaftNodeOptions['stopOnSignals'] = false): readonly string[] {
  const names = given === true ? ['SIGTERM', 'SIGINT'] : given === false ? [] : given;
  const isName = (name: unknown): boolean =>
    typeof name === 'string' && /^SIG[A-Z\d]+$/.test(name) && name !== 'SIGKILL' && name !== 'SIGSTOP';
  const areNames = Array.isArray(names) && names.every(isName);
  checkOption('stopOnSignals', areNames, 'true, false, or a list of signals that can be caught', given);
  const canListen = names.length === 0 || ownProcess() !== null;
  checkOption('stopOnSignals', canListen, 'false, as there is no process to end', given);
  return names;
}

/** A peer that joins knows no member but itself, and does not vote (section 4, members). */
function resolveMembers(
  ip: string,
  members: readonly (string | Member)[] = [ip],
  hasRegistry: boolean,
): readonly (string | Member)[] {
  checkOption('members', Array.isArray(members), 'an array of ips', members);
  if (members.length === 0 && hasRegistry) return [{ ip, observer: true }];
  const isOwn = (member: string | Member): boolean =>
    isSameIp(String(typeof member === 'string' ? member : member?.ip), ip);
  checkOption('members', members.some(isOwn), `a list that contains this peer, ${ip}`, members);
  const anyVoter = members.some((member) => typeof member === 'string' || member?.observer !== true);
  checkOption('members', anyVoter, 'at least one that votes', members);
  return members;
}

function resolveTransport(transport: Transport | undefined, { ips }: Membership, own: string): Transport {
  if (transport === undefined) {
    checkOption('transport', ips.length === 1, 'one, as there are other members', transport);
    return NO_TRANSPORT;
  }
  checkOption('transport', hasMethods(transport, 'start', 'request', 'stop'), 'a Transport', transport);
  for (const ip of ips) if (!isSameIp(ip, own)) transport.checkPeer?.(ip);
  return transport;
}

/** A cluster of one has nobody to talk to. */
const NO_TRANSPORT: Transport = {
  start: async () => {},
  request: async (to) => {
    throw new RaftError('UNREACHABLE', `a cluster of one reaches nobody, not ${to}`, { ip: to });
  },
  stop: async () => {},
};

export function hasMethods(value: unknown, ...names: readonly string[]): boolean {
  const holder = value as Readonly<Record<string, unknown>> | null | undefined;
  return names.every((name) => typeof holder?.[name] === 'function');
}
