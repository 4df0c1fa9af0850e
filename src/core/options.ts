import { postponeElection } from './election-timer.ts';
import { checkOption, RaftError } from './errors.ts';
import { runInput } from './input.ts';
import type { NacosDatums, NacosHost } from './nacos/datums.ts';
import { snapshot } from './outgoing.ts';
import type { StoredState } from './outputs.ts';
import type { RaftPeerSet } from './peer-set.ts';
import { save } from './persistence.ts';
import type { Registry, RegistryHost } from './registry/registry.ts';
import type { Revision } from './revision.ts';
import type { Core } from './state.ts';
import type { Timing } from './timing.ts';

/** Options of `RaftCore`. */
export interface RaftCoreOptions {
  /** The peer set, which defines the members and the protocol rules. */
  readonly peers: RaftPeerSet;
  /** Returns a random number in [0, 1). This is the core's only source of randomness. */
  readonly random: () => number;
  /** Overrides for the default timing. */
  readonly timing?: Partial<Timing>;
  /**
   * The state loaded from the store. Pass null for an empty store, so that the node recovers its term from
   * its peers before voting.
   *
   * @default an intact store of term 0
   */
  readonly stored?: StoredState | null;
  /**
   * Lets a quorum of nodes with empty stores start a cluster, unless a peer reports existing state. Enable it
   * only for the first start.
   *
   * @default false
   */
  readonly bootstrap?: boolean;
  /**
   * Which peers must reply before a node with an empty store recovers. `majority` requires enough peers to
   * overlap every quorum. `strict` requires all peers.
   *
   * @default 'majority'
   */
  readonly rejoin?: 'majority' | 'strict';
  /**
   * Starts failover as soon as followers lose their connection to the leader, without waiting for the
   * election timeout (D17).
   *
   * If a quorum disconnects from a live leader, split brain can last for up to one lease. Protect your data
   * with fencing tokens.
   *
   * @default false
   */
  readonly releaseOnDisconnect?: boolean;
  /**
   * The group name, when a host runs many cores. The name varies the campaign order, which spreads leaders
   * across hosts. A core with a group name sends no periodic heartbeats, because its host sends them.
   *
   * @default none
   */
  readonly group?: string;
  /**
   * The revision of data that you replicate yourself. Candidates with an older revision are denied votes.
   *
   * @default { term: 0, seq: 0 }
   */
  readonly revision?: Revision;
  /**
   * Enables the registry, a replicated key-value store: `(host) => new Registry(host)`. Using a factory keeps
   * the registry out of bundles that only need elections.
   *
   * @default none: this peer keeps no data
   */
  readonly registry?: ((host: RegistryHost) => Registry) | undefined;
  /**
   * Creates the Nacos data store: `(host) => new NacosDatums(host)`. The Nacos rules require it, because
   * followers delete every key that a heartbeat omits. The default rules do not allow it.
   */
  readonly nacosDatums?: ((host: NacosHost) => NacosDatums) | undefined;
}

/**
 * Validates the options of a `RaftCore`.
 * @throws RaftError `BAD_OPTION`
 */
export function checkCoreOptions(options: RaftCoreOptions): void {
  checkOption('peers', options?.peers?.self !== undefined, 'a RaftPeerSet (or use RaftNode)', options?.peers);
  const { peers, random, registry, releaseOnDisconnect, nacosDatums } = options;
  checkOption(
    'random',
    typeof random === 'function',
    'a function that returns a random number in [0, 1)',
    random,
  );
  const needsDefaultRules = registry !== undefined || releaseOnDisconnect === true;
  checkOption(
    'rules',
    !(peers.isNacos && needsDefaultRules),
    "'raftbeat' when using registry or releaseOnDisconnect",
  );
  const matchesRules = peers.isNacos === (nacosDatums !== undefined);
  checkOption(
    'nacosDatums',
    matchesRules,
    "(host) => new NacosDatums(host) if the RaftPeerSet has rules: 'nacos', otherwise undefined",
  );
}

/** Reports timing options and `rules` that were passed at the top level, as a `RaftNode` takes them. */
export function reportMisplacedOptions(options: RaftCoreOptions, timing: Timing): void {
  const check = (name: string, used: unknown, remedy: string): void => {
    if ((Reflect.get(options, name) ?? used) !== used)
      options.peers.reportLater(new RaftError('BAD_OPTION', `RaftCore ignores ${name}; ${remedy}`));
  };
  for (const [name, used] of Object.entries(timing)) check(name, used, `pass timing: { ${name} }`);
  check('rules', options.peers.isNacos ? 'nacos' : 'raftbeat', 'pass it to RaftPeerSet');
}

/**
 * Reads a state from the caller's own storage, which may keep only the term and the vote, or return numbers as
 * strings. Without `promisedMs`, the startup wait lasts this node's own election timeout.
 *
 * @throws RaftError `BAD_OPTION` without a term. Assuming 0 would let the node vote twice in one term
 */
export function readStored(stored: RaftCoreOptions['stored']): RaftCoreOptions['stored'] {
  if (stored === undefined || stored === null) return stored;
  const { term, voteFor, promisedMs, learner, ...rest } = stored;
  const state = {
    ...rest,
    term: Number(term),
    voteFor: voteFor || null,
    promisedMs: Number(promisedMs) || 0,
  };
  checkOption(
    'stored',
    !Number.isNaN(state.term),
    'an awaited and parsed state with a term, or null',
    stored,
  );
  return learner === undefined || learner === null ? state : { ...state, learner: Number(learner) };
}

export function newRegistry(core: Core, { registry, releaseOnDisconnect }: RaftCoreOptions): Registry | null {
  if (registry === undefined) return null;
  const { peers, timing } = core;
  const lastSentAt = (): number => core.state.lastSentAt;
  return registry({ peers, timing, ...(releaseOnDisconnect === true ? { lastSentAt } : {}) });
}

export function newNacosDatums(core: Core, { nacosDatums }: RaftCoreOptions): NacosDatums | null {
  if (nacosDatums === undefined) return null;
  return nacosDatums({
    peers: core.peers,
    input: (now, act) => runInput(core, now, () => act(core.state.now)),
    renewElectionDue: () => postponeElection(core),
    save: () => save(core),
    snapshot: (now) => snapshot(core, now),
  });
}
