import { checkOption, RaftError, textOf } from '../../core/errors.js';
import { type Base, NO_DATA, type StoredDatum } from '../../core/registry/datum.js';
import { type DatumChange, type Datums, differences } from '../../core/registry/datums.js';
import { RESERVED_PREFIX } from '../../core/registry/members.js';
import type { Revision } from '../../core/revision.js';
import { checkUnknownOptions } from '../../runtime/unknown-options.js';

/** A committed datum of the registry. */
export interface Datum {
  readonly key: string;
  /** The published JSON value. */
  readonly value: unknown;
  /** The number of its newest change. It rises with each publication of the key, and never repeats. */
  readonly timestamp: number;
  /** The batch that wrote it; the same on all peers. */
  readonly revision: Revision;
}

/** One key, or all keys that begin with `prefix`. */
export type KeyPattern = string | { readonly prefix: string };

/** Called with the present datum, and then with each change; null means that the key was removed. */
export type DatumListener = (datum: Datum | null, key: string) => unknown;

interface Watcher {
  /** The prefix of its keys, or the whole key if it listens to a single one. */
  readonly prefix: string;
  readonly listener: DatumListener;
  /** The listener got all data up to this seq when it was added. Infinity once it is removed. */
  since: number;
}

/** Converts a datum for a caller. Each caller gets its own copy of the value. */
export function toDatum({ key, value, timestamp, revision }: StoredDatum): Datum {
  return { key, value: JSON.parse(value), timestamp, revision };
}

/** Whether `key` begins with `prefix`. The library's own keys match only a prefix that begins as they do. */
export function matches(prefix: string, key: string): boolean {
  const isHidden = key.startsWith(RESERVED_PREFIX) && !prefix.startsWith(RESERVED_PREFIX);
  return key.startsWith(prefix) && !isHidden;
}

/** @throws RaftError `BAD_OPTION` */
function checkPattern(pattern: KeyPattern): void {
  if (typeof pattern === 'string') return;
  const { prefix, ...unknown } = pattern ?? {};
  checkUnknownOptions('listen', unknown);
  checkOption('prefix', typeof prefix === 'string', 'a string', prefix);
}

/**
 * The listeners of the registry, and the data that callers see. Each listener gets the present data, then each change once and in order.
 *
 * Data that was visible never disappears again. After a restart the store may hold less than the node has shown, so the former data stays visible
 * until this run has caught up with it.
 */
export class Watchers {
  readonly #failed: (error: RaftError) => void;
  /** Listeners of single keys, apart from those of prefixes: so a change costs nothing for the listeners of other keys. */
  readonly #byKey = new Map<string, Set<Watcher>>();
  readonly #prefixWatchers = new Set<Watcher>();
  /** All listeners got the changes up to this seq. */
  #notifiedSeq = -1;
  #datums: Datums | null = null;
  /** The data that was visible before the start; null once this run has caught up with it. */
  #previous: Base | null = null;
  #isNewCluster: () => boolean = () => false;

  /** @param failed called when a listener throws or rejects */
  constructor(failed: (error: RaftError) => void) {
    this.#failed = failed;
  }

  /** All committed data that callers see, by key. */
  get visible(): ReadonlyMap<string, StoredDatum> {
    return this.#visible.datums;
  }

  /**
   * A node starts, perhaps not for the first time, with `datums` from its store. Listeners get what has changed meanwhile.
   *
   * @param isNewCluster whether the cluster is new, so that its data never catches up with the former
   */
  attach(datums: Datums | null, isNewCluster: () => boolean = () => false): void {
    const previous = this.#visible;
    this.#datums = datums;
    this.#isNewCluster = isNewCluster;
    if (datums === null) return;
    // Everything that was visible is committed, even if the store does not know that yet.
    if (datums.holds(previous.revision)) datums.fold(previous.revision.seq);
    this.#previous = previous;
    if (this.#isBehind) return;
    this.#previous = null;
    this.#notifyDifferences(previous);
  }

  /** Calls the listener with the present data, at once, and then with each change. */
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

  /** Calls the listeners with committed changes that they did not get before. */
  changed(changes: readonly DatumChange[]): void {
    const previous = this.#previous;
    if (this.#isBehind) return;
    this.#previous = null;
    // If this peer fetched all data anew, the changes in between are missing, so compare the data itself.
    if (previous === null || this.#datums?.holds(previous.revision) === true) this.#notifyAll(changes);
    else this.#notifyDifferences(previous);
  }

  get #visible(): Base {
    const present = this.#datums?.view() ?? NO_DATA.base;
    return this.#isBehind ? (this.#previous ?? present) : present;
  }

  /** Whether this run has less data than was visible before it. */
  get #isBehind(): boolean {
    const seq = this.#datums?.base.seq ?? 0;
    return seq < (this.#previous?.revision.seq ?? 0) && (seq === 0 || !this.#isNewCluster());
  }

  #notifyDifferences(previous: Base): void {
    const visible = this.#visible;
    // In a new cluster the seqs begin again.
    this.#notifiedSeq = -1;
    for (const all of [this.#prefixWatchers, ...this.#byKey.values()]) for (const one of all) one.since = -1;
    this.#notifyAll(
      differences(this.#watched(previous.datums), { ...visible, datums: this.#watched(visible.datums) }),
    );
    // Also what nobody listens to was shown.
    this.#notifiedSeq = visible.revision.seq;
  }

  /** Those of `datums` that somebody may listen to: to look at a million others would take long. */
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
      // Copied, because a listener may add or remove others.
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
      if (result instanceof Promise) result.catch(failed);
    } catch (cause) {
      failed(cause);
    }
  }
}
