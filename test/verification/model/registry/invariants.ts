import { type Batch, NO_DATA } from '../../../../src/core/registry/datum.ts';
import type { RegistryBounds } from './bounds.ts';
import { textOf } from './message.ts';
import type { ModelBase, RegistryNode } from './node.ts';
import { type Answer, withBatch } from './step.ts';

/** A committed batch, and the term in which it was committed first. */
export interface Committed extends Batch {
  readonly by: number;
}

/** The past commits, election wins and failed writes that the invariant checks need. */
export interface History {
  readonly committed: readonly Committed[];
  /** The winner of each term, or -1 for a term without a winner. */
  readonly winners: readonly number[];
  /** The writes that were reported as failed. */
  readonly failed: readonly number[];
}

/** Returns the updated history, or the invariant that the step violates. */
export function withStep(
  history: History,
  before: RegistryNode,
  after: RegistryNode,
  answers: readonly Answer[],
  bounds: RegistryBounds,
): History | string {
  const winners =
    before.state !== 'LEADER' && after.state === 'LEADER'
      ? withWinner(history.winners, after)
      : history.winners;
  if (typeof winners === 'string') return winners;
  const committed = withBase(history.committed, before, after);
  if (typeof committed === 'string') return committed;
  const failed = withAnswers(history.failed, committed, answers, bounds);
  if (typeof failed === 'string') return failed;
  if (winners === history.winners && committed === history.committed && failed === history.failed)
    return history;
  return failedYetCommitted(failed, committed) ?? { winners, committed, failed };
}

/**
 * Checks the cluster-wide invariants. If nothing was committed, only the node `moved`, which handled the last
 * input, needs checking.
 */
export function broken(
  { committed }: History,
  peers: readonly RegistryNode[],
  moved: number,
  affectsHistory: boolean,
): string | null {
  for (const peer of peers) {
    if (!affectsHistory && peer.owner !== moved) continue;
    const lost = peer.state === 'LEADER' ? lostBy(peer, committed) : null;
    if (lost !== null) return lost;
  }
  const after = peers[moved] as RegistryNode;
  for (const peer of peers) {
    if (peer !== after && !match(peer, after))
      return 'log matching: two logs share a revision but differ before it';
  }
  const newest = committed.at(-1);
  const holders = peers.filter(({ stored }) => newest === undefined || isStored(stored, newest));
  if (2 * holders.length > peers.length) return null;
  return `committed batch ${newest === undefined ? '' : textOf(newest.revision)} is not stored on a quorum`;
}

function withWinner(winners: readonly number[], { term, owner }: RegistryNode): readonly number[] | string {
  const known = winners[term] ?? -1;
  if (known === owner) return `S1: a peer leads term ${term} a second time`;
  if (known !== -1) return `S1: two peers win term ${term}`;
  return winners.with(term, owner);
}

/**
 * Checks that a node's snapshot matches the batches that are known to be committed. If the snapshot includes
 * later batches, records them as committed too.
 */
function withBase(
  committed: readonly Committed[],
  before: RegistryNode,
  after: RegistryNode,
): readonly Committed[] | string {
  const { base, since, batches, term } = after;
  const { seq, term: baseTerm } = base.revision;
  const all = [...committed];
  while (all.length < seq) {
    const batch = batchAt(after, all.length + 1) ?? batchAt(before, all.length + 1);
    if (batch === undefined) return `snapshot ${textOf(base.revision)} contains unknown batches`;
    all.push({ ...batch, by: term });
  }
  const here = all.length === committed.length ? committed : all;
  if (JSON.stringify(base) !== JSON.stringify(baseOf(here, seq)))
    return `snapshot ${baseTerm}/${seq} differs from the committed data`;
  for (const { revision } of batches.slice(0, seq - since.seq)) {
    if (here[revision.seq - 1]?.revision.term !== revision.term)
      return `history differs from what is committed: ${textOf(revision)}`;
  }
  return here;
}

function batchAt({ since, batches }: RegistryNode, seq: number): Batch | undefined {
  return batches[seq - since.seq - 1];
}

/** Returns the snapshot after the first `count` batches. */
function baseOf(committed: readonly Batch[], count: number = committed.length): ModelBase {
  return committed.slice(0, count).reduce<ModelBase>(withBatch, { ...NO_DATA.base, datums: [] });
}

function withAnswers(
  failed: readonly number[],
  committed: readonly Committed[],
  answers: readonly Answer[],
  bounds: RegistryBounds,
): readonly number[] | string {
  let all = failed;
  for (const { id, result } of answers) {
    if (typeof result !== 'string') {
      const broken = isDone(id, result, committed, bounds)
        ? null
        : `write ${id} is acknowledged but not committed`;
      if (broken !== null) return broken;
    } else if (result === 'CONFLICT') {
      const { key, ifTimestamp } = bounds.writes[id] ?? { key: '' };
      const timestamp = baseOf(committed).datums.find((datum) => datum.key === key)?.timestamp ?? 0;
      if (timestamp === ifTimestamp) return `write ${id} reports a conflict with uncommitted data`;
      all = [...all, id];
    } else if (result !== 'OUTCOME_UNKNOWN') all = [...all, id];
  }
  return all;
}

/**
 * Whether the write is committed at the reply's revision. A `remove` of a missing key writes nothing, so its
 * reply carries the revision at which the key was missing.
 */
function isDone(
  id: number,
  { timestamp, revision }: Exclude<Answer['result'], string>,
  committed: readonly Committed[],
  { writes }: RegistryBounds,
): boolean {
  const batch = committed[revision.seq - 1];
  if (batch === undefined || batch.revision.term !== revision.term) return false;
  const write = writes[id];
  const op = batch.ops.find(({ key }) => key === write?.key);
  if (timestamp === null)
    return !baseOf(committed, revision.seq).datums.some(({ key }) => key === write?.key);
  return op?.timestamp === timestamp && op.value === (write?.removes === true ? null : `"${id}"`);
}

function failedYetCommitted(failed: readonly number[], committed: readonly Committed[]): string | null {
  const stamps = new Map<string, number>();
  for (const { ops } of committed) {
    for (const { key, value, timestamp } of ops) {
      const id = failed.find((one) => value === `"${one}"`);
      if (id !== undefined) return `write ${id} is reported as failed but is committed`;
      const former = stamps.get(key) ?? 0;
      if (value !== null && timestamp <= former) return `timestamp ${timestamp} of ${key} is reused`;
      stamps.set(key, Math.max(former, timestamp));
    }
  }
  return null;
}

/** Leader completeness: a leader holds everything that was committed in earlier terms. */
function lostBy(peer: RegistryNode, committed: readonly Committed[]): string | null {
  const { term, since } = peer;
  for (const { by, revision } of committed) {
    if (by >= term || revision.seq <= since.seq) continue;
    if (batchAt(peer, revision.seq)?.revision.term !== revision.term)
      return `the leader of term ${term} lacks what was committed: ${textOf(revision)}`;
  }
  return null;
}

/**
 * Log matching: if the logs of two nodes contain the same revision, the logs are identical up to that
 * revision.
 */
function match(a: RegistryNode, b: RegistryNode): boolean {
  const first = Math.max(a.since.seq, b.since.seq) + 1;
  let isSame = true;
  for (
    let seq = first;
    seq <= a.since.seq + a.batches.length && seq <= b.since.seq + b.batches.length;
    seq++
  ) {
    const one = batchAt(a, seq) as Batch;
    const other = batchAt(b, seq) as Batch;
    const isEqual = one.revision.term === other.revision.term;
    if (isEqual && (!isSame || !sameOps(one, other))) return false;
    isSame = isEqual;
  }
  return true;
}

function sameOps(one: Batch, other: Batch): boolean {
  return one.ops === other.ops || JSON.stringify(one.ops) === JSON.stringify(other.ops);
}

function isStored({ base, tail }: RegistryNode['stored'], { revision }: Batch): boolean {
  if (base.revision.seq >= revision.seq) return true;
  return tail.some((batch) => batch.revision.seq === revision.seq && batch.revision.term === revision.term);
}
