import type { RegistryOperation } from './registry-model.ts';

/** An operation that must appear in the linearization. */
export interface Step {
  readonly source: RegistryOperation;
  /** The operation in `source`, with its observed or inferred result. */
  readonly op: RegistryOperation;
  readonly by: number;
  /**
   * The sort key of a result that has a timestamp, or null for any other result. A write has the rank
   * `2 * timestamp` and a read has `2 * timestamp + 1`, so that a write precedes the reads of its value.
   */
  readonly rank: number | null;
}

/** The history of one key, prepared for the search. */
export interface Problem {
  /** Sorted by call time. */
  readonly steps: readonly Step[];
  readonly ranks: readonly number[];
  /** Writes with an unknown outcome. The writes in a pool are interchangeable and are used in call order. */
  readonly pools: readonly (readonly RegistryOperation[])[];
}

/**
 * @param operations The operations on one key that may have taken effect.
 * @param known The operations whose results must be explained, sorted by return time. Any other operation is
 *   treated as having an unknown outcome, or is dropped if it was called after all of `known` had returned.
 */
export function problem(
  operations: readonly RegistryOperation[],
  known: readonly RegistryOperation[],
): Problem {
  const answered = new Set(known);
  const end = known.at(-1)?.return ?? 0;
  const firstReads = findFirstReads(known);
  const effective = operations.filter((op) => !answered.has(op) || op.output !== 'CONFLICT');
  const publishers = Map.groupBy(effective, (op) => (op.type === 'publish' ? op.value : null));
  const steps: Step[] = [];
  const unknown: RegistryOperation[] = [];
  for (const op of operations.toSorted((one, other) => one.call - other.call)) {
    const seen = op.type === 'publish' && publishers.get(op.value)?.length === 1 && firstReads.get(op.value);
    if (answered.has(op)) steps.push(step(op, op, op.return ?? end));
    else if (seen) steps.push(step(op, { ...op, output: seen.timestamp }, seen.by));
    else if (op.type !== 'read' && op.call <= end) unknown.push(op);
  }
  const ranks = steps.flatMap(({ rank }) => rank ?? []).toSorted((one, other) => one - other);
  const pools = Map.groupBy(unknown, (op) => poolKey(op, firstReads));
  return { steps, ranks, pools: [...pools.values()] };
}

/**
 * The first read of a value. The read reveals the value's `timestamp`, and proves that the value was
 * published no later than the time in `by`.
 */
interface FirstRead {
  readonly timestamp: number;
  readonly by: number;
}

/**
 * Finds the first read of each value. If only one write could have produced the value, that read settles the
 * write's outcome and timestamp without a search.
 */
function findFirstReads(known: readonly RegistryOperation[]): ReadonlyMap<string, FirstRead> {
  const firstReads = new Map<string, FirstRead>();
  for (const { output, return: by } of known) {
    if (typeof output !== 'object' || output === null || by === null) continue;
    if (!firstReads.has(output.value)) firstReads.set(output.value, { timestamp: output.timestamp, by });
  }
  return firstReads;
}

function step(source: RegistryOperation, op: RegistryOperation, by: number): Step {
  return { source, op, by, rank: rankOf(op) };
}

function rankOf({ output }: RegistryOperation): number | null {
  if (typeof output === 'number') return 2 * output;
  return typeof output === 'object' && output !== null ? 2 * output.timestamp + 1 : null;
}

/** Returns the same key for writes that no read can tell apart. */
function poolKey(op: RegistryOperation, firstReads: ReadonlyMap<string, FirstRead>): string {
  const value = op.type === 'publish' && firstReads.has(op.value) ? op.value : null;
  return JSON.stringify([op.type, op.type === 'read' ? null : op.ifTimestamp, value]);
}
