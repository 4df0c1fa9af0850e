import { checkOption, RaftError, textOf } from '../../core/errors.ts';
import { type Base, NO_DATA, type StoredDatum } from '../../core/registry/datum.ts';
import { type DatumChange, type Datums, differences } from '../../core/registry/datums.ts';
import { RESERVED_PREFIX } from '../../core/registry/members.ts';
import type { Revision } from '../../core/revision.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';

/** A committed registry entry. */
export interface Datum {
  readonly key: string;
  /** The published JSON value. */
  readonly value: unknown;
  /** The key's version, not a time. It increases with every write to the key and is never reused. */
  readonly timestamp: number;
  /** The revision of the batch that wrote this value. It is the same on every node. */
  readonly revision: Revision;
}

/** One key, or all keys that begin with `prefix`. */
export type KeyPattern = string | { readonly prefix: string };

/** Receives the current datum, then each change. `datum` is null when the key is removed. */
export type DatumListener = (datum: Datum | null, key: string) => unknown;

interface Watcher {
  /** The watched prefix, or the exact key. */
  readonly prefix: string;
  readonly listener: DatumListener;
  /**
   * The sequence number of the initial data that the listener received. It is Infinity after the listener has
   * been removed.
   */
  since: number;
}

/** Parses the value on every call, so that callers cannot modify each other's copies. */
export function toDatum({ key, value, timestamp, revision }: StoredDatum): Datum {
  return { key, value: JSON.parse(value), timestamp, revision };
}

/**
 * Whether `key` starts with `prefix`. A reserved key matches only if `prefix` itself starts with
 * `RESERVED_PREFIX`.
 */
export function matches(prefix: string, key: string): boolean {
  const isHidden = key.startsWith(RESERVED_PREFIX) && !prefix.startsWith(RESERVED_PREFIX);
  return key.startsWith(prefix) && !isHidden;
}

/** @throws RaftError `BAD_OPTION` */
function checkPattern(pattern: KeyPattern): void {
  if (typeof pattern === 'string') return;
  checkUnknownOptions('listen', pattern, ['prefix']);
  const prefix = pattern?.prefix;
  checkOption('prefix', typeof prefix === 'string', 'a string', prefix);
}

/**
 * Serves local reads and registry listeners. A listener receives the current data, then each change exactly
 * once and in order.
 *
 * Reads are monotonic. After a restart, the store may hold older data than the node has already returned to
 * the application. In that case the newer data stays visible until the node catches up.
 */
export class Watchers {
  readonly #failed: (error: RaftError) => void;
  /** Indexed by key, so that a change does not scan the listeners of other keys. */
  readonly #byKey = new Map<string, Set<Watcher>>();
  readonly #prefixWatchers = new Set<Watcher>();
  /** Changes up to this sequence number have been delivered. */
  #notifiedSeq = -1;
  #datums: Datums | null = null;
  /**
   * The data that was visible before the node restarted. It is reset to null when the restarted node has
   * caught up with that data.
   */
  #previous: Base | null = null;
  #isNewCluster: () => boolean = () => false;

  /** @param failed called when a listener throws or rejects */
  constructor(failed: (error: RaftError) => void) {
    this.#failed = failed;
  }

  /** The committed data that local reads return. */
  get visible(): ReadonlyMap<string, StoredDatum> {
    return this.#visible.datums;
  }

  /**
   * Switches to the data loaded at a start or restart, and notifies listeners of any differences.
   *
   * @param isNewCluster whether the cluster has started over, and so will never catch up with the previous
   *   data
   */
  attach(datums: Datums | null, isNewCluster: () => boolean = () => false): void {
    const previous = this.#visible;
    this.#datums = datums;
    this.#isNewCluster = isNewCluster;
    if (datums === null) return;
    // Apply the log up to the revision that was visible before the restart. That revision is committed, even
    // if the store has not recorded the commit.
    if (datums.holds(previous.revision)) datums.fold(previous.revision.seq);
    this.#previous = previous;
    if (this.#isBehind) return;
    this.#previous = null;
    this.#notifyDifferences(previous);
  }

  /** Calls the listener synchronously with the current data, and subscribes it to changes. */
  add(pattern: KeyPattern, listener: DatumListener): void {
    checkPattern(pattern);
    checkOption('listener', typeof listener === 'function', 'a function', listener);
    const { datums, revision } = this.#visible;
    const isKey = typeof pattern === 'string';
    const prefix = isKey ? pattern : pattern.prefix;
    const all = isKey ? (this.#byKey.get(pattern) ?? new Set()) : this.#prefixWatchers;
    if (isKey) this.#byKey.set(pattern, all);
    const watcher = { prefix, listener, since: revision.seq };
    all.add(watcher);
    for (const datum of isKey ? [datums.get(pattern)] : datums.values())
      if (datum !== undefined && matches(prefix, datum.key)) this.#notify(watcher, datum.key, datum);
  }

  remove(pattern: KeyPattern, listener: DatumListener): boolean {
    const isKey = typeof pattern === 'string';
    const prefix = isKey ? pattern : pattern.prefix;
    const all = isKey ? this.#byKey.get(pattern) : this.#prefixWatchers;
    const found = [...(all ?? [])].find((one) => one.listener === listener && one.prefix === prefix);
    if (found === undefined) return false;
    found.since = Infinity;
    all?.delete(found);
    if (isKey && all?.size === 0) this.#byKey.delete(pattern);
    return true;
  }

  /** Delivers committed changes, skipping any that were already delivered. */
  changed(changes: readonly DatumChange[]): void {
    const previous = this.#previous;
    if (this.#isBehind) return;
    this.#previous = null;
    // When a snapshot is installed, the individual changes are not available. Compare the old data with the
    // new data instead.
    if (previous === null || this.#datums?.holds(previous.revision) === true) this.#notifyAll(changes);
    else this.#notifyDifferences(previous);
  }

  get #visible(): Base {
    const present = this.#datums?.view() ?? NO_DATA.base;
    return this.#isBehind ? (this.#previous ?? present) : present;
  }

  /** Whether the node's data is older than the data that was visible before the node restarted. */
  get #isBehind(): boolean {
    const seq = this.#datums?.base.seq ?? 0;
    return seq < (this.#previous?.revision.seq ?? 0) && (seq === 0 || !this.#isNewCluster());
  }

  #notifyDifferences(previous: Base): void {
    const visible = this.#visible;
    // Sequence numbers restart in a new cluster.
    this.#notifiedSeq = -1;
    for (const all of [this.#prefixWatchers, ...this.#byKey.values()]) for (const one of all) one.since = -1;
    this.#notifyAll(
      differences(this.#watched(previous.datums), { ...visible, datums: this.#watched(visible.datums) }),
    );
    // Mark the whole revision as delivered. The diff covers only watched keys, so the last change in the diff
    // may belong to an older revision.
    this.#notifiedSeq = visible.revision.seq;
  }

  /** Narrows `datums` to the watched keys, to avoid diffing a large registry. */
  #watched(datums: ReadonlyMap<string, StoredDatum>): ReadonlyMap<string, StoredDatum> {
    if (this.#prefixWatchers.size > 0) return datums;
    const watched = [...this.#byKey.keys()].flatMap((key) => datums.get(key) ?? []);
    return new Map(watched.map((datum) => [datum.key, datum]));
  }

  #notifyAll(changes: readonly DatumChange[]): void {
    const notifiedSeq = this.#notifiedSeq;
    this.#notifiedSeq = changes.reduce((seq, { revision }) => Math.max(seq, revision.seq), notifiedSeq);
    for (const { key, datum, revision } of changes) {
      if (revision.seq <= notifiedSeq) continue;
      // Iterate over a copy, because a listener may add or remove other listeners.
      for (const watcher of [...(this.#byKey.get(key) ?? []), ...this.#prefixWatchers])
        if (revision.seq > watcher.since && matches(watcher.prefix, key)) this.#notify(watcher, key, datum);
    }
  }

  #notify({ listener }: Watcher, key: string, datum: StoredDatum | null): void {
    const failed = (cause: unknown): void => {
      const message = `the listener for ${JSON.stringify(key)} failed: ${textOf(cause)}`;
      this.#failed(new RaftError('LISTENER_FAILED', message, { cause }));
    };
    try {
      const result = listener(datum === null ? null : toDatum(datum), key);
      if (result !== undefined) Promise.resolve(result).catch(failed);
    } catch (cause) {
      failed(cause);
    }
  }
}
