import { checkOption } from './errors.js';
import { input } from './frame.js';
import type { NacosDatums, NacosHost } from './nacos/datums.js';
import type { StoredState } from './outputs.js';
import type { RaftPeerSet } from './peer-set.js';
import type { Registry, RegistryHost } from './registry/registry.js';
import type { Revision } from './revision.js';
import { type Core, postponeElection, save, snapshot } from './state.js';
import type { Timing } from './timing.js';

/** Options of `RaftCore`. */
export interface RaftCoreOptions {
  /** The members, and the rules in force. */
  readonly peers: RaftPeerSet;
  /** Returns a random number from 0 to below 1. The core uses no other source of chance. */
  readonly random: () => number;
  /** Times that differ from the defaults. */
  readonly timing?: Partial<Timing>;
  /**
   * The state from the store; null if the store was empty. Then this peer first asks the others what it may have forgotten.
   * @default an intact store of term 0
   */
  readonly stored?: StoredState | null;
  /**
   * Set it only for a new cluster: a majority of peers with empty stores may then begin, unless one of the others still has a
   * store that is not empty. @default false
   */
  readonly bootstrap?: boolean;
  /**
   * How many others a peer with an empty store waits for: enough to know everything it may have forgotten, or all.
   * @default 'majority'
   */
  readonly rejoin?: 'majority' | 'strict';
  /**
   * Whether followers elect a new leader as soon as their connections to the old one are lost, instead of waiting for L (D17).
   * The danger: if a majority loses its connections while the leader is alive, two peers can lead for up to one lease. Only
   * fencing tokens protect your data then. @default false
   */
  readonly releaseOnDisconnect?: boolean;
  /**
   * The name of this core's group, if a host runs many groups. Each group then prefers another peer as its leader, and the host
   * sends the beats of all groups together. @default none
   */
  readonly group?: string;
  /** How fresh this peer's data is, if you keep data of your own. Votes compare it. @default { term: 0, seq: 0 } */
  readonly revision?: Revision;
  /**
   * Creates the replicated registry: `(host) => new Registry(host)`. It is a function so that a program which only elects
   * leaders need not load it. @default none: this peer keeps no data
   */
  readonly registry?: ((host: RegistryHost) => Registry) | undefined;
  /**
   * Creates the data store of Nacos: `(host) => new NacosDatums(host)`. Required under the rules of Nacos, where peers delete
   * all data that the leader's beats do not name; not allowed under those of raftbeat.
   */
  readonly nacosDatums?: ((host: NacosHost) => NacosDatums) | undefined;
}

/** @throws RaftError `BAD_OPTION` */
export function checkCoreOptions(options: RaftCoreOptions): void {
  checkOption('peers', options?.peers?.self !== undefined, 'a RaftPeerSet', options?.peers);
  const { peers, random, registry, releaseOnDisconnect, nacosDatums } = options;
  checkOption(
    'random',
    typeof random === 'function',
    'a function that returns a random number in [0, 1)',
    random,
  );
  const isOurs = registry !== undefined || releaseOnDisconnect === true;
  checkOption('rules', !(peers.isNacos && isOurs), "'raftbeat' with registry or releaseOnDisconnect");
  const isRight = peers.isNacos === (nacosDatums !== undefined);
  checkOption('nacosDatums', isRight, "a function with the rules 'nacos', and only there");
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
    input: (now, act) => input(core, now, () => act(core.state.now)),
    renewElectionDue: () => postponeElection(core),
    save: () => save(core),
    snapshot: (now) => snapshot(core, now),
  });
}
