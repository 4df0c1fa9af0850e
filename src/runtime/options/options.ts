import { checkOption, RaftError } from '../../core/errors.ts';
import { checkIp, type Member, Membership } from '../../core/membership.ts';
import { isSameNodeId } from '../../core/node-id.ts';
import { MAX_MS, resolveTiming, type Timing } from '../../core/timing.ts';
import { type Clock, systemClock } from '../clock.ts';
import { refuseOutsideDevelopment } from '../development.ts';
import type { RaftWarning } from '../health/warnings.ts';
import { ownProcess } from '../process/own-process.ts';
import type { Logger, LoggerOption, MessageLogger } from '../reporting/logger.ts';
import { withFields, withFieldsFirst } from '../reporting/logger-adapters.ts';
import type { Transport } from '../transport.ts';
import { checkUnknownOptions, memberWarnings } from './unknown-options.ts';

export const DEFAULT_HANDOVER_MS = 5_000;

/** The name of a consistent set of timing options. */
export type PresetName = 'lan' | 'service' | 'wan' | 'nacos';

/** The options that nodes and hosts share. Individual `Timing` options override the preset. */
export interface RuntimeOptions extends Partial<Timing> {
  /**
   * The node id: `host:port`, or any other name that the transport can resolve. It must be unique and stable
   * across restarts. Case, a trailing dot and IPv6 brackets are ignored.
   */
  readonly ip: string;
  /**
   * All members, including this node. Use the same list on every node: different lists can cause split brain.
   * Outside development, `start()` rejects a list that omits a majority of the voters in a built-in durable store.
   * With a registry, the list only initializes a new cluster, and a node that joins later passes `[]`.
   * On NATS, Redis and `node:cluster`, spell each id exactly as that node's `ip` does.
   *
   * Required with a `transport`, unless `NODE_ENV` is `development` or `test`.
   * @default this node alone
   */
  readonly members?: readonly (string | Member)[];
  /** Carries messages between nodes. Required when there is more than one member. */
  readonly transport?: Transport;
  /**
   * Declares that the cluster is new, so a quorum of nodes with empty stores can elect a leader without
   * waiting for the rest. Turn it off after the first start. Otherwise, if a quorum of nodes lose their disks
   * while the other nodes are unreachable, they start a new cluster.
   * @default false
   */
  readonly bootstrap?: boolean;
  /**
   * How many peers a node with an empty store must hear from before it votes: a majority (`majority`) or all
   * of them (`strict`).
   * @default 'majority'
   */
  readonly rejoin?: 'majority' | 'strict';
  /**
   * Shuts down gracefully before a signal ends the process: `true` for SIGTERM and SIGINT, or a list of
   * signals. If your program also handles the signal, its handler must await `stop()` and then end the
   * process. Not available in worker threads.
   *
   * If the shutdown fails, `error` is emitted before the process ends. A signal that arrives while your crash
   * handler is waiting ends the process with that signal instead of your exit code.
   * @default false
   */
  readonly stopOnSignals?: boolean | readonly string[];
  /**
   * How long a planned handover (`stop`, `resign`, `stopOnSignals`) waits for running jobs, in ms, from 0 to
   * 2^31 - 1. A job that takes longer can overlap with the next leader's job. Keep the value below your
   * platform's kill timeout (10 s for `docker stop`).
   *
   * The jobs' signals are aborted before this wait, and 0 disables it. Even then, `stop()` waits up to one
   * heartbeat interval to record that a scheduled run was interrupted. A run with a run lease is not aborted,
   * and `stop()` waits for it beyond this limit.
   * @default 5000
   */
  readonly handoverMs?: number;
  /**
   * Receives leader changes, warnings and errors with structured fields: pino or winston. `console` prints one
   * line for each, and the `Logger` of NestJS receives only messages. Any other logger gets the fields first and
   * the message second. Events are still emitted.
   * @default none; errors and important warnings go to stderr unless they have a listener
   */
  readonly logger?: LoggerOption | undefined;
  /** The clock and timers, for tests on fake time. @default the system clock */
  readonly clock?: Clock;
  /** Returns a random number in [0, 1), for reproducible tests. @default Math.random */
  readonly random?: () => number;
}

export interface ResolvedRuntimeOptions
  extends Required<Omit<RuntimeOptions, keyof Timing | 'stopOnSignals' | 'logger'>> {
  readonly logger: Logger | undefined;
  /** Whether a transport was given without `members`, which only development allows. */
  readonly isMemberListMissing: boolean;
  /** Problems with the options, to be emitted at startup. */
  readonly warnings: readonly RaftWarning[];
  readonly timing: Timing;
  readonly stopOnSignals: readonly string[];
}

const PRESETS: Readonly<Record<PresetName, Partial<Timing>>> = {
  lan: {},
  service: { leaderTimeoutMs: 5_000 },
  wan: { leaderTimeoutMs: 5_000 },
  nacos: { leaderTimeoutMs: 15_000, heartbeatMs: 5_000, randomMs: 5_000 },
};

const TIMING_KEYS = Object.keys(resolveTiming()) as readonly (keyof Timing)[];

const RUNTIME_KEYS: readonly (keyof RuntimeOptions | 'preset')[] = [
  ...TIMING_KEYS,
  'ip',
  'members',
  'transport',
  'preset',
  'bootstrap',
  'rejoin',
  'stopOnSignals',
  'handoverMs',
  'logger',
  'clock',
  'random',
];

/**
 * Checks that `options` is an object, and that each key is either a shared option or listed in `ownKeys`.
 * @throws RaftError `BAD_OPTION`
 */
export function checkOptionNames(owner: string, options: object, ownKeys: readonly string[]): void {
  checkOption('options', typeof options === 'object' && options !== null, 'an object', options);
  checkUnknownOptions(owner, options, [...RUNTIME_KEYS, ...ownKeys], (name) =>
    name === 'mayLead'
      ? 'this option is only for replicas. To keep a node or host from leading, give its member priority: 0'
      : undefined,
  );
}

/**
 * Validates the shared options and applies their defaults.
 *
 * @param canJoin whether `members: []` is allowed, to join a running cluster later
 * @throws RaftError `BAD_OPTION` naming the option
 */
export function resolveRuntimeOptions(
  options: RuntimeOptions & { readonly preset?: PresetName },
  canJoin = false,
): ResolvedRuntimeOptions {
  const {
    ip,
    preset = 'lan',
    bootstrap = false,
    rejoin = 'majority',
    handoverMs = DEFAULT_HANDOVER_MS,
  } = options;
  const { clock = systemClock, random = Math.random } = options;
  checkIp('ip', ip);
  checkOption('preset', Object.hasOwn(PRESETS, preset), `one of ${Object.keys(PRESETS).join(', ')}`, preset);
  checkOption('bootstrap', typeof bootstrap === 'boolean', 'true or false', bootstrap);
  checkOption('rejoin', rejoin === 'majority' || rejoin === 'strict', `'majority' or 'strict'`, rejoin);
  checkOption('random', typeof random === 'function', 'a function', random);
  checkMethods('clock', clock, 'a Clock', ['now', 'wallNow', 'setTimer', 'afterMail']);
  const logger = resolveLogger(options.logger);
  const isDuration = Number.isFinite(handoverMs) && handoverMs >= 0 && handoverMs <= MAX_MS;
  checkOption('handoverMs', isDuration, `a number of milliseconds from 0 to ${MAX_MS}`, handoverMs);
  const members = resolveMembers(ip, options.members, canJoin);
  return {
    ip,
    members,
    isMemberListMissing: options.members === undefined && options.transport !== undefined,
    transport: resolveTransport(options.transport, Membership.of(members), ip),
    warnings: memberWarnings(options.members ?? []),
    timing: timingOf(preset, options),
    bootstrap,
    rejoin,
    stopOnSignals: resolveSignals(options.stopOnSignals),
    handoverMs,
    logger,
    clock,
    random,
  };
}

/** @throws RaftError `BAD_OPTION` */
function resolveLogger(logger: LoggerOption | undefined): Logger | undefined {
  if (logger === undefined) return undefined;
  if (hasMethods(logger, 'info', 'warn', 'error')) return withFieldsFirst(logger as Logger);
  const expected =
    "an object with info (or log), warn and error methods, such as pino, console or Nest's Logger";
  checkOption('logger', hasMethods(logger, 'log', 'warn', 'error'), expected);
  return withFields(logger as MessageLogger);
}

/**
 * Refuses the defaults that are safe only in development. Call it last, so that an invalid option is reported
 * first.
 *
 * @param stores the class names of a durable store and a memory store, for the message
 * @throws RaftError `BAD_OPTION`
 */
export function refuseUnsafeDefaults(
  { ip, isMemberListMissing }: ResolvedRuntimeOptions,
  store: object | undefined,
  stores: { readonly durable: string; readonly memory: string },
): void {
  const problems: string[] = [];
  if (isMemberListMissing)
    problems.push(
      `members is required with a transport: without it, every instance would be a leader. List all nodes in members, or pass ['${ip}'] if only this one ever runs`,
    );
  if (store === undefined)
    problems.push(
      `store is required: without it, a restart loses all state, and fencing tokens can repeat. Pass a ${stores.durable} from raftbeat/file with an absolute path, or new ${stores.memory}() to accept that loss`,
    );
  refuseOutsideDevelopment(...problems);
}

function timingOf(preset: PresetName, options: Partial<Timing>): Timing {
  // An explicit undefined must not override the preset.
  const given = TIMING_KEYS.filter((key) => options[key] !== undefined).map((key) => [key, options[key]]);
  const timing = resolveTiming({ ...PRESETS[preset], ...Object.fromEntries(given) });
  if (preset !== 'service' || options.staggerMs !== undefined) return timing;
  // Leave a long gap between candidates, because a busy node needs several event loop iterations for its
  // pre-vote. If the next candidate started meanwhile, the two would split the vote.
  return resolveTiming({ ...timing, staggerMs: 0.3 * timing.leaderTimeoutMs });
}

function resolveSignals(given: RuntimeOptions['stopOnSignals'] = false): readonly string[] {
  const names = given === true ? ['SIGTERM', 'SIGINT'] : given === false ? [] : given;
  const isName = (name: unknown): boolean =>
    typeof name === 'string' && /^SIG[A-Z\d]+$/.test(name) && name !== 'SIGKILL' && name !== 'SIGSTOP';
  const areNames = Array.isArray(names) && names.every(isName);
  checkOption('stopOnSignals', areNames, 'true, false, or a list of signals that can be caught', given);
  const canListen = names.length === 0 || ownProcess() !== null;
  checkOption(
    'stopOnSignals',
    canListen,
    'false in a worker thread or browser, which receives no signals',
    given,
  );
  return names;
}

function resolveMembers(
  ip: string,
  members: readonly (string | Member)[] = [ip],
  canJoin: boolean,
): readonly (string | Member)[] {
  checkOption('members', Array.isArray(members), 'an array of node ids', members);
  // A joining node knows only itself, and must not elect itself.
  if (members.length === 0 && canJoin) return [{ ip, observer: true }];
  const isOwn = (member: string | Member): boolean =>
    isSameNodeId(String(typeof member === 'string' ? member : member?.ip), ip);
  checkOption('members', members.some(isOwn), `a list that includes this node ("${ip}")`, members);
  const hasVoter = members.some((member) => typeof member === 'string' || member?.observer !== true);
  checkOption('members', hasVoter, 'at least one voting member', members);
  if (members.some((member) => (typeof member === 'string' ? member : member?.ip) === ip)) return members;
  // The member list may spell this node's id differently from the `ip` option. Use the spelling of `ip`, so
  // that the ids can be compared with `===`.
  return members.map((member) => {
    if (!isOwn(member)) return member;
    return typeof member === 'string' ? ip : { ...member, ip };
  });
}

function resolveTransport(transport: Transport | undefined, { ips }: Membership, own: string): Transport {
  if (transport === undefined) {
    if (ips.length === 1) return NO_TRANSPORT;
    throw new RaftError('BAD_OPTION', 'transport is required when there is more than one member');
  }
  checkMethods('transport', transport, 'a Transport', ['start', 'request', 'stop']);
  for (const ip of ips) if (ip !== own) transport.checkPeer?.(ip);
  return transport;
}

/** The default transport of a single-node cluster. */
const NO_TRANSPORT: Transport = {
  start: async () => {},
  request: async (to) => {
    throw new RaftError('UNREACHABLE', `cannot reach "${to}": this node has no transport`, { ip: to });
  },
  stop: async () => {},
};

/** @throws RaftError `BAD_OPTION` naming the methods that the option `name` lacks */
export function checkMethods(
  name: string,
  value: unknown,
  expected: string,
  methods: readonly string[],
): void {
  const missing = methods.filter((method) => !hasMethods(value, method)).map((method) => `${method}()`);
  if (missing.length === 0) return;
  checkOption(name, typeof value === 'object' && value !== null, expected, value);
  throw new RaftError(
    'BAD_OPTION',
    `${name}: expected ${expected}, got an object without ${missing.join(', ')}`,
  );
}

export function hasMethods(value: unknown, ...names: readonly string[]): boolean {
  const holder = value as Readonly<Record<string, unknown>> | null | undefined;
  return names.every((name) => typeof holder?.[name] === 'function');
}
