import type { RaftCore } from '../core/core.ts';
import { Membership } from '../core/membership.ts';
import type { StoredState } from '../core/outputs.ts';
import type { Datums } from '../core/registry/datums.ts';
import {
  emptyStoreText,
  largeRegistryText,
  learningText,
  NACOS_RULES,
  noMembersText,
  type RaftWarning,
  staleObserverText,
  supersededText,
} from '../runtime/health/warnings.ts';
import type { ResolvedOptions } from './options.ts';
import { ignoredMembersWarning, volatileRegistryWarning } from './registry/registry-warnings.ts';

/**
 * A registry of this many characters needs over 1 GiB of memory, which deserves a warning regardless of
 * `maxDataSize`.
 */
const LARGE_DATA_SIZE = 2 ** 29;

/**
 * What `NodeWarnings` reads from its node. These are functions, because a listener can stop the node between
 * two warnings.
 */
export interface WarningSource {
  /** Returns null while the node is not running. */
  core(): RaftCore | null;
  datums(): Datums | null;
  emit(warning: RaftWarning): void;
}

/** Warns about a node's options, store and registry data, and keeps each warning from repeating. */
export class NodeWarnings {
  readonly #options: ResolvedOptions;
  readonly #node: WarningSource;
  /** The registry size at the last `LARGE_REGISTRY` warning. */
  #warnedSize = 0;
  #hasComparedMembers = false;
  #isDataStale = false;

  constructor(options: ResolvedOptions, node: WarningSource) {
    this.#options = options;
    this.#node = node;
  }

  /** @param stored the state that the node started with, or null if its store was empty */
  onStarted(stored: StoredState | null): void {
    const { ip, store, rules, registry, readmit, warnings, isMemberListMissing } = this.#options;
    if (stored === null && store.durable)
      this.#warn('EMPTY_STORE', emptyStoreText(ip, registry !== undefined && !readmit));
    if (this.#node.core()?.isLearner && stored?.learner !== undefined) this.onLearner();
    this.#checkSuperseded();
    if (rules === 'nacos') this.#warn('NACOS_RULES', NACOS_RULES);
    this.#checkSize();
    const volatile = volatileRegistryWarning(this.#options);
    if (volatile !== null) this.#node.emit(volatile);
    this.#hasComparedMembers = false;
    this.#compareMembers();
    for (const warning of warnings) this.#node.emit(warning);
    const isAlone = isMemberListMissing && (this.#node.datums()?.members ?? null) === null;
    if (isAlone) this.#warn('NO_MEMBERS', noMembersText(ip));
  }

  onDataChanged(): void {
    this.#checkSize();
    this.#checkSuperseded();
    // Do not compare the member lists until the node can vote. A node that started with an empty store sees
    // outdated member lists while it catches up.
    if (this.#node.core()?.votes) this.#compareMembers();
  }

  /**
   * Warns that this node is configured as a voter, but lost its store and cannot vote. Joining nodes and
   * observers are not expected to vote, so they get no warning.
   */
  onLearner(): void {
    const { ip, members, readmit } = this.#options;
    if (Membership.of(members).member(ip)?.observer === false)
      this.#warn('LEARNING', learningText(ip, readmit));
  }

  /**
   * Warns if this observer's data is no longer updated.
   * @param voter the id of the cluster's only voter, if that voter has lost its store (see
   *   `Registry.followsWithoutData`)
   */
  checkStaleData(voter: string | undefined): void {
    if (voter !== undefined && !this.#isDataStale)
      this.#warn('SECOND_CLUSTER', staleObserverText(this.#options.ip, voter));
    this.#isDataStale = voter !== undefined;
  }

  /**
   * Compares the `members` option with the stored member list, at most one time after each start. The
   * comparison is postponed on a learner (a node that lost its store), because a learner replays outdated
   * lists while it catches up.
   */
  #compareMembers(): void {
    const core = this.#node.core();
    if (this.#hasComparedMembers || !core?.datums?.members || core.isLearner) return;
    this.#hasComparedMembers = true;
    const warning = ignoredMembersWarning(this.#options, core.datums.memberList);
    if (warning !== null) this.#node.emit(warning);
  }

  /**
   * Warns when the registry reaches half of its size limit or half of `LARGE_DATA_SIZE`, and again each time
   * the registry doubles in size.
   */
  #checkSize(): void {
    const { maxDataSize = Number.MAX_SAFE_INTEGER } = this.#options.registry ?? {};
    const size = this.#node.datums()?.size ?? 0;
    const large = 2 * this.#warnedSize || Math.min(maxDataSize, LARGE_DATA_SIZE) / 2;
    if (size === 0 || size < large) return;
    this.#warnedSize = size;
    this.#warn('LARGE_REGISTRY', largeRegistryText(size, maxDataSize));
  }

  /**
   * Warns if this node created a second cluster after it lost its store, and has stopped leading because it
   * found the original cluster's leader. The check runs at startup and on data changes. It warns only once
   * per start, because such a node's data never changes again.
   */
  #checkSuperseded(): void {
    const leader = this.#node.core()?.registry?.soleFounder.supersededBy;
    if (leader !== undefined) this.#warn('SECOND_CLUSTER', supersededText(this.#options.ip, leader));
  }

  #warn(code: RaftWarning['code'], message: string): void {
    this.#node.emit({ code, message });
  }
}
