import type { StoredState } from '../../core/outputs.ts';
import { type DataChanges, NO_DATA, type StoredData, type StoredDatum } from '../../core/registry/datum.ts';
import { RESERVED_PREFIX } from '../../core/registry/members.ts';
import type { Revision } from '../../core/revision.ts';
import type { Datum } from '../../node/registry/watchers.ts';
import type { Stored } from '../../runtime/store/store.ts';
import type { CheckName, Report } from './checks.ts';
import type { CommitChecker } from './commit-checker.ts';
import { type Changes, HeldData, nameOf } from './held-data.ts';
import type { SimNode } from './subjects.ts';

/**
 * Computes the data that a process should hold, based on its saves. The process's read results and listener
 * notifications must match that data. Checks COMMIT, BASE and LISTEN (see `CheckName`).
 */
export class DataChecker {
  held: HeldData = new HeldData();
  readonly #name: string;
  readonly #reportAll: Report;
  readonly #commits: CommitChecker;
  readonly #node: () => SimNode;
  /** Expected notifications, by batch. The order within a batch is unspecified. */
  readonly #expected: Changes[] = [];
  #isChanged = true;
  #hasFailed = false;

  constructor(name: string, report: Report, commits: CommitChecker, node: () => SimNode) {
    this.#name = name;
    this.#reportAll = report;
    this.#commits = commits;
    this.#node = node;
  }

  /** Called when the process loads its store. */
  onOpen(stored: Stored | null): void {
    this.#replaceData(stored?.data ?? NO_DATA, stored?.term ?? 0);
  }

  /**
   * Called when a save fails. Later notifications are not checked, because the stopping node may emit
   * committed changes that it never persisted.
   */
  onFailure(): void {
    this.#hasFailed = true;
  }

  onNotification(key: string, datum: Datum | null): void {
    if (this.#hasFailed) return;
    const [next] = this.#expected;
    const expected = next?.get(key);
    if (expected === undefined || !isSame(expected, datum)) {
      this.#report('LISTEN', `sends an unexpected notification: ${show(datum)} for ${key}`);
      return;
    }
    next?.delete(key);
    if (next?.size === 0) this.#expected.shift();
  }

  /**
   * Checks that reads and listeners reflect every commit. Called when the process has no disk write in
   * progress and no queued messages.
   */
  checkWhenIdle(): void {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    const node = this.#node();
    const { datums, revision } = this.held;
    const shown = [...node.keys(), ...node.keys(RESERVED_PREFIX)];
    const unlisted =
      shown.length < datums.size ? [...datums.keys()].filter((key) => !shown.includes(key)) : [];
    const key = unlisted[0] ?? shown.find((each) => !isSame(datums.get(each) ?? null, node.getDatum(each)));
    if (key !== undefined) {
      const what = `returns ${show(node.getDatum(key))} for ${key} instead of ${show(datums.get(key) ?? null)}`;
      this.#report('BASE', `${what}, at revision ${nameOf(revision)}`);
    }
    const [missing] = this.#expected;
    if (missing !== undefined) this.#report('LISTEN', `does not notify listeners of ${[...missing.keys()]}`);
  }

  /** Replaces the data, and expects a notification for each difference. */
  #replaceData(data: StoredData, term: number): void {
    const { base } = data;
    this.#commits.onSnapshot(this.#name, base, term);
    const { datums } = this.held;
    const changes: Changes = new Map();
    for (const key of datums.keys()) if (!base.datums.has(key)) changes.set(key, null);
    for (const [key, datum] of base.datums)
      if (datums.get(key)?.timestamp !== datum.timestamp) changes.set(key, datum);
    this.#expect(changes);
    this.held = new HeldData(data);
  }

  onSave({ term }: StoredState, { base, cutFrom, append = [] }: DataChanges): void {
    if (base !== undefined) {
      const former = this.held.revision;
      if (base.revision.seq <= former.seq)
        this.#report('BASE', `rolls back from ${nameOf(former)} to ${nameOf(base.revision)}`);
      this.#commits.catchUps++;
      this.#replaceData({ base, tail: [] }, term);
    }
    const { held } = this;
    if (cutFrom !== undefined) {
      if (cutFrom <= held.revision.seq)
        this.#report(
          'COMMIT',
          `truncates its log from ${cutFrom} after committing up to ${held.revision.seq}`,
        );
      held.changed({ cutFrom });
    }
    for (const batch of append) {
      if (batch.revision.seq !== held.last.seq + 1)
        this.#report('COMMIT', `appends ${nameOf(batch.revision)} to ${nameOf(held.last)}`);
      this.#commits.onAppended(this.#name, batch, held.last);
      held.tail.push(batch);
    }
  }

  onApply(seq: number): void {
    const { revision, last } = this.held;
    if (seq <= revision.seq || seq > last.seq)
      this.#report(
        'BASE',
        `applies up to ${seq}, outside its log from ${nameOf(revision)} to ${nameOf(last)}`,
      );
    const { term } = this.#node();
    for (const folded of this.held.fold(seq)) {
      this.#commits.onCommitted(this.#name, folded.revision, term);
      this.#expect(folded.changes);
    }
  }

  #expect(changes: Changes): void {
    this.#isChanged = true;
    // A listener with an empty prefix does not receive reserved keys.
    for (const key of changes.keys()) if (key.startsWith(RESERVED_PREFIX)) changes.delete(key);
    if (changes.size > 0) this.#expected.push(changes);
  }

  #report(check: CheckName, what: string): void {
    this.#reportAll(check, this.#name, what);
  }
}

function isSame(expected: StoredDatum | null, shown: Datum | null): boolean {
  if (expected === null || shown === null) return expected === shown;
  return (
    expected.timestamp === shown.timestamp &&
    nameOf(expected.revision) === nameOf(shown.revision) &&
    expected.value === JSON.stringify(shown.value)
  );
}

function show(datum: { readonly timestamp: number; readonly revision: Revision } | null): string {
  return datum === null ? 'nothing' : `timestamp ${datum.timestamp} at revision ${nameOf(datum.revision)}`;
}
