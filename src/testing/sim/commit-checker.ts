import type { Base, Batch, DataChanges, StoredData, StoredDatum } from '../../core/registry/datum.ts';
import { MEMBERS_KEY } from '../../core/registry/members.ts';
import type { Revision } from '../../core/revision.ts';
import type { Datum } from '../../node/registry/watchers.ts';
import type { Report } from './checks.ts';
import { HeldData, listOf, nameOf } from './held-data.ts';

/** A batch, its predecessor, and the voters that persisted it. */
interface KnownBatch {
  readonly batch: Batch;
  readonly text: string;
  readonly previous: Revision;
  readonly holders: Set<string>;
}

interface Entry {
  readonly revision: Revision;
  /** The term of the first node that considered this revision committed. */
  readonly term: number;
  /** The hash of the snapshot at this revision. */
  readonly hash: number;
}

/**
 * The cluster's global commit history, built from the saves and commits of all nodes. Checks COMMIT, BASE and
 * OUTCOME (see `CheckName`).
 */
export class CommitChecker {
  catchUps = 0;
  readonly #report: Report;
  readonly #firstVoters: ReadonlySet<string>;
  readonly #known = new Map<string, KnownBatch>();
  readonly #values = new Map<string, Revision>();
  readonly #failed = new Set<string>();
  /** The sequence number of the latest snapshot that each node persisted. */
  readonly #baseSeqs = new Map<string, number>();
  readonly #memberLists: { readonly seq: number; readonly voters: ReadonlySet<string> }[] = [];
  readonly #data: HeldData;
  readonly #start: Revision;
  /** The initial snapshot, then one entry per committed batch. */
  readonly #entries: Entry[];

  /** @param voters The voters until the first member list is committed. */
  constructor(report: Report, voters: ReadonlySet<string>, initial: StoredData | undefined) {
    this.#report = report;
    this.#firstVoters = voters;
    this.#data = new HeldData(initial);
    this.#start = this.#data.revision;
    this.#entries = [{ revision: this.#start, term: -1, hash: hashOf(this.#data) }];
  }

  get end(): Revision {
    return this.#data.revision;
  }

  /** How many batches were committed. */
  get count(): number {
    return this.#entries.length - 1;
  }

  /** The voters in the latest committed member list. */
  get voters(): ReadonlySet<string> {
    return this.#data.members?.voters ?? this.#firstVoters;
  }

  /** The ids in the latest committed member list, if there is one. */
  get members(): ReadonlySet<string> | null {
    return this.#data.members?.all ?? null;
  }

  /** The store ids in the latest committed member list. */
  get stores(): readonly number[] {
    return this.#data.members?.stores ?? [];
  }

  /** Whether `ip` is a voter in every member list that has been appended so far. */
  hasAlwaysVoted(ip: string): boolean {
    return this.#memberLists.every(({ voters }) => voters.has(ip));
  }

  onAppended(name: string, batch: Batch, previous: Revision): void {
    const id = nameOf(batch.revision);
    const text = JSON.stringify(batch.ops);
    const known = this.#known.get(id);
    if (known === undefined) {
      this.#known.set(id, { batch, text, previous, holders: new Set() });
      this.#recordWrites(name, batch);
      return;
    }
    if (known.text !== text) this.#report('COMMIT', name, `has conflicting contents for batch ${id}`);
    if (nameOf(known.previous) !== nameOf(previous))
      this.#report(
        'COMMIT',
        name,
        `has ${id} after ${nameOf(previous)} instead of ${nameOf(known.previous)}`,
      );
  }

  /**
   * Records that a voter persisted changes. For a learner that was just promoted, the caller passes
   * everything on its disk.
   */
  onDurable(ip: string, { base, append = [] }: DataChanges): void {
    if (base !== undefined) this.#baseSeqs.set(ip, Math.max(this.#baseSeqOf(ip), base.revision.seq));
    for (const { revision } of append) this.#known.get(nameOf(revision))?.holders.add(ip);
  }

  /**
   * Records that a node considers everything up to `revision` committed. `term` is the node's current term.
   */
  onCommitted(name: string, revision: Revision, term: number): void {
    if (revision.seq > this.end.seq) this.#commitThrough(name, revision, term);
    const agreed = this.#at(revision.seq)?.revision;
    if (agreed !== undefined && nameOf(agreed) !== nameOf(revision))
      this.#report('COMMIT', name, `commits ${nameOf(revision)}, where ${nameOf(agreed)} is committed`);
  }

  /**
   * Checks that a snapshot matches the committed data. Called when a node installs a snapshot or loads one at
   * startup.
   */
  onSnapshot(name: string, base: Base, term: number): void {
    this.onCommitted(name, base.revision, term);
    const hash = this.#at(base.revision.seq)?.hash;
    if (hash !== undefined && hash !== hashOf(base))
      this.#report(
        'BASE',
        name,
        `has a snapshot at ${nameOf(base.revision)} that differs from the committed data`,
      );
  }

  /**
   * Checks leader completeness: the winner of an election must hold everything that was committed in earlier
   * terms.
   */
  onWin(name: string, term: number, { revision, tail }: HeldData): void {
    const last = this.#entries.findLast((entry) => entry.term < term)?.revision ?? this.#start;
    if (last.seq <= revision.seq) return;
    const held = tail[last.seq - revision.seq - 1];
    if (held === undefined || nameOf(held.revision) !== nameOf(last))
      this.#report('COMMIT', name, `leads term ${term} without ${nameOf(last)}, which was committed`);
  }

  onWriteAcknowledged(ip: string, datum: Datum): void {
    const { value, revision } = datum;
    if (this.#at(revision.seq) === undefined || !this.#matchesBatch(datum))
      this.#report('OUTCOME', ip, `acknowledges ${value} in ${nameOf(revision)}, which is not committed`);
  }

  /**
   * Records that a write of `value` was reported to the client as definitely failed. Checks that no batch
   * contains the value.
   */
  onWriteFailed(ip: string, value: string, code: string): void {
    this.#failed.add(value);
    const revision = this.#values.get(value);
    if (revision !== undefined)
      this.#report('OUTCOME', ip, `reports ${code} for ${value}, which is in batch ${nameOf(revision)}`);
  }

  onRead(ip: string, datum: Datum): void {
    const { key, revision } = datum;
    if (revision.seq > this.#start.seq && !this.#matchesBatch(datum))
      this.#report('BASE', ip, `returns an uncommitted value for ${key} at ${nameOf(revision)}`);
  }

  /**
   * Whether the datum matches what the batch at the datum's revision wrote, and no different batch was
   * committed with the same sequence number.
   */
  #matchesBatch({ key, value, timestamp, revision }: Datum): boolean {
    const at = this.#at(revision.seq)?.revision ?? revision;
    const op = this.#known.get(nameOf(revision))?.batch.ops.find((one) => one.key === key);
    const isSame = op?.value === JSON.stringify(value) && op.timestamp === timestamp;
    return isSame && nameOf(at) === nameOf(revision);
  }

  #at(seq: number): Entry | undefined {
    return this.#entries[seq - this.#start.seq];
  }

  #recordWrites(name: string, { ops, revision }: Batch): void {
    const id = nameOf(revision);
    for (const { key, value } of ops) {
      if (value === null) continue;
      if (key === MEMBERS_KEY) this.#memberLists.push({ seq: revision.seq, voters: listOf(value).voters });
      const text = JSON.parse(value) as unknown;
      if (typeof text !== 'string') continue;
      const former = this.#values.get(text);
      if (former !== undefined)
        this.#report('OUTCOME', name, `has ${text} in batch ${id}, but it is already in ${nameOf(former)}`);
      this.#values.set(text, revision);
      if (this.#failed.has(text))
        this.#report(
          'OUTCOME',
          name,
          `has ${text} in batch ${id}, although the write was reported as failed`,
        );
    }
  }

  #commitThrough(name: string, revision: Revision, term: number): void {
    const chain: Batch[] = [];
    let at = revision;
    while (at.seq > this.end.seq) {
      const known = this.#known.get(nameOf(at));
      if (known === undefined) {
        this.#report('COMMIT', name, `commits ${nameOf(at)}, which no node saved`);
        return;
      }
      chain.unshift(known.batch);
      at = known.previous;
    }
    if (nameOf(at) !== nameOf(this.end)) {
      const why = `${nameOf(revision)} after ${nameOf(at)}, where ${nameOf(this.end)} is committed`;
      this.#report('COMMIT', name, `commits ${why}`);
      return;
    }
    for (const batch of chain)
      this.#entries.push({ revision: batch.revision, term, hash: this.#apply(batch) });
    // A member list takes effect as soon as it is appended, so a quorum of the voters in a later list can
    // also commit this batch.
    const later = this.#memberLists.filter(({ seq }) => seq > revision.seq);
    if (![this, ...later].some(({ voters }) => this.#isOnQuorum(revision, voters)))
      this.#report('COMMIT', name, `commits ${nameOf(revision)} before a quorum has saved it`);
  }

  /** Applies `batch` and returns the incrementally updated hash. */
  #apply(batch: Batch): number {
    const { stampFloor, datums } = this.#data;
    let hash = this.#entries.at(-1)?.hash ?? 0;
    for (const { key } of batch.ops) hash -= hashOfDatum(datums.get(key));
    this.#data.tail.push(batch);
    this.#data.fold(batch.revision.seq);
    for (const { key } of batch.ops) hash += hashOfDatum(datums.get(key));
    return (hash + this.#data.stampFloor - stampFloor) | 0;
  }

  #isOnQuorum(revision: Revision, voters: ReadonlySet<string>): boolean {
    const holders = this.#known.get(nameOf(revision))?.holders;
    const holding = [...voters].filter((ip) => holders?.has(ip) || this.#baseSeqOf(ip) >= revision.seq);
    return holding.length > voters.size / 2;
  }

  #baseSeqOf(ip: string): number {
    return this.#baseSeqs.get(ip) ?? this.#start.seq;
  }
}

/** Returns a hash of a snapshot that does not depend on the order of its keys. */
function hashOf({ stampFloor, datums }: Pick<Base, 'stampFloor' | 'datums'>): number {
  let hash = stampFloor;
  for (const datum of datums.values()) hash = (hash + hashOfDatum(datum)) | 0;
  return hash;
}

function hashOfDatum(datum: StoredDatum | undefined): number {
  if (datum === undefined) return 0;
  const text = `${datum.key}|${datum.value}|${datum.timestamp}|${nameOf(datum.revision)}`;
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 15);
}
