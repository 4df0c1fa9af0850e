import type { Problem, Step } from './linearizable-problem.ts';
import {
  applyCompleted,
  applyUnknown,
  type KeyState,
  type RegistryOperation,
  UNUSED,
} from './registry-model.ts';

/** A search position: the operations linearized so far, and the resulting state of the key. */
interface Position {
  readonly state: KeyState;
  readonly from: number;
  /**
   * A bit mask in which bit `i` is set if step `from + i` is linearized. All steps before index `from` are
   * already linearized.
   */
  readonly ahead: bigint;
  readonly ranked: number;
  readonly used: readonly number[];
  /**
   * If the last operation was a write with an unknown outcome, this is the state before that write. Otherwise
   * it is null.
   */
  readonly unwritten: KeyState | null;
  /** The most recently linearized operation and the preceding position. Null at the start of the search. */
  readonly last: { readonly op: RegistryOperation; readonly position: Position } | null;
}

/** A valid linearization and its final state. */
export interface Order {
  readonly operations: readonly RegistryOperation[];
  readonly state: KeyState;
}

/** Returns a linearization, null if none exists, or 'unknown' after visiting `budget` positions. */
export function search(problem: Problem, budget: number): Order | null | 'unknown' {
  const used = problem.pools.map(() => 0);
  const positions: Position[] = [
    { state: UNUSED, from: 0, ahead: 0n, ranked: 0, used, unwritten: null, last: null },
  ];
  const known = new Map<string, number[][]>();
  for (let visited = 0; ; visited++) {
    const position = positions.pop();
    if (position === undefined) return null;
    if (position.from === problem.steps.length) return { operations: path(position), state: position.state };
    if (visited === budget) return 'unknown';
    for (const next of nextPositions(position, problem))
      if (isNew(next, problem, known)) positions.push(next);
  }
}

/**
 * Whether `position` is worth visiting. A position is redundant if the search has already visited a position
 * with the same remaining steps and the same state, without using more writes from any pool. The comparison
 * ignores pools of compare-and-swap writes that expect an outdated timestamp, because those writes can never
 * succeed.
 */
function isNew(position: Position, { pools }: Problem, known: Map<string, number[][]>): boolean {
  const { state, from, ahead, unwritten } = position;
  const identity = JSON.stringify([from, ahead.toString(36), state, unwritten]);
  const used = position.used.map((count, at) => (isPast(pools[at]?.[0], state) ? 0 : count));
  const others = known.get(identity) ?? [];
  if (others.some((other) => other.every((count, at) => count <= (used[at] ?? 0)))) return false;
  known.set(identity, [...others, used]);
  return true;
}

/**
 * Returns the successor positions in reverse order of priority, because the search takes them from the end of
 * a stack. Writes with an unknown outcome have the lowest priority. If an operation leaves the state
 * unchanged, only the position after that operation is returned, because such an operation cannot rule out
 * any ordering of the remaining operations.
 */
function nextPositions(position: Position, { steps, ranks, pools }: Problem): Position[] {
  const nexts: Position[] = [];
  let end = Infinity;
  for (let at = position.from; ; at++) {
    const step = steps[at];
    if (step === undefined || step.op.call > end) break;
    if ((position.ahead >> BigInt(at - position.from)) & 1n) continue;
    end = Math.min(end, step.by);
    if (step.rank !== null && step.rank !== ranks[position.ranked]) continue;
    const state = applyCompleted(position.state, step.op);
    if (state === undefined || isNeedless(position, step.op)) continue;
    const next = positionAfterStep(position, at, step, state);
    if (state === position.state) return [next];
    nexts.push(next);
  }
  pools.forEach((pool, at) => {
    const op = pool[position.used[at] ?? 0];
    const state = op && op.call <= end ? applyUnknown(position.state, op) : undefined;
    if (op && state) nexts.push(positionAfterWrite(position, at, op, state));
  });
  return nexts.filter((next) => isViable(next, ranks)).reverse();
}

function positionAfterStep(
  position: Position,
  at: number,
  { source, rank }: Step,
  state: KeyState,
): Position {
  let { from, ahead, ranked } = position;
  ahead |= 1n << BigInt(at - from);
  for (; ahead & 1n; ahead >>= 1n) from++;
  if (rank !== null) ranked++;
  return { state, from, ahead, ranked, used: position.used, unwritten: null, last: { op: source, position } };
}

function positionAfterWrite(
  position: Position,
  pool: number,
  op: RegistryOperation,
  state: KeyState,
): Position {
  const used = position.used.with(pool, (position.used[pool] ?? 0) + 1);
  return { ...position, state, used, unwritten: position.state, last: { op, position } };
}

/**
 * Whether the previous operation was an unnecessary write with an unknown outcome. The write is unnecessary
 * if `op` would be valid without it, so the search can defer or drop the write. If `op` returned `CONFLICT`,
 * there is a second condition: applying `op` to the state before the write must leave that state unchanged.
 */
function isNeedless({ unwritten }: Position, op: RegistryOperation): boolean {
  const after = unwritten === null ? undefined : applyCompleted(unwritten, op);
  return op.output === 'CONFLICT' ? after !== undefined && after === unwritten : after !== undefined;
}

function isPast(op: RegistryOperation | undefined, { timestamp }: KeyState): boolean {
  const condition = op?.type === 'read' ? undefined : op?.ifTimestamp;
  return condition !== undefined && condition > 0 && condition < timestamp;
}

/**
 * Whether the position can still lead to a linearization. Timestamps never decrease, so the position is a
 * dead end if the key's timestamp is already too high for the next result that has a timestamp.
 */
function isViable({ state, ranked }: Position, ranks: readonly number[]): boolean {
  return (ranks[ranked] ?? Infinity) > 2 * state.timestamp;
}

function path(position: Position): RegistryOperation[] {
  const operations: RegistryOperation[] = [];
  for (let { last } = position; last !== null; last = last.position.last) operations.push(last.op);
  return operations.reverse();
}
