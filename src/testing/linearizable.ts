import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { problem } from './linearizable-problem.ts';
import { type Order, search } from './linearizable-search.ts';
import { type KeyState, type RegistryOperation, UNUSED } from './registry-model.ts';

/** Options for {@link checkLinearizable}. */
export interface LinearizableOptions {
  /** The maximum number of states to visit per key. @default 200_000 */
  readonly budget?: number;
}

/** The result of {@link checkLinearizable}. */
export type Linearizability =
  | { readonly ok: true }
  | {
      readonly ok: false;
      readonly key: string;
      /**
       * A linearization of the longest prefix of the history that is linearizable. The history is ordered by
       * return time.
       */
      readonly longest: readonly RegistryOperation[];
      /** Names the first result that cannot be linearized, and the state after `longest`. */
      readonly explanation: string;
    }
  | {
      readonly ok: 'unknown';
      /** The keys whose search exhausted the budget. All other keys are linearizable. */
      readonly keys: readonly string[];
    };

/**
 * Checks that a registry history is linearizable (Herlihy and Wing, 1990): for each key, some sequential
 * order must explain every result, and an operation that returned before another was called must come first.
 * Uses the search of Wing and Gong (1993) with the memoization of Lowe (2017).
 *
 * @param history The operations, in any order. `return` must not precede `call`.
 */
export function checkLinearizable(
  history: readonly RegistryOperation[],
  options: LinearizableOptions = {},
): Linearizability {
  checkUnknownOptions('checkLinearizable', options, ['budget']);
  const { budget = 200_000 } = options;
  const keys: string[] = [];
  const effective = history.filter((op) => op.return === null || op.output !== 'FAILED');
  for (const [key, operations] of Map.groupBy(effective, (op) => op.key)) {
    const found = search(problem(operations, completedOperations(operations)), budget);
    if (found === null) return { ok: false, key, ...explainFailure(operations, budget) };
    if (found === 'unknown') keys.push(key);
  }
  return keys.length === 0 ? { ok: true } : { ok: 'unknown', keys };
}

function completedOperations(operations: readonly RegistryOperation[]): RegistryOperation[] {
  const returned = operations.filter((op) => op.return !== null);
  return returned.sort((one, other) => Number(one.return) - Number(other.return));
}

/** Finds the longest linearizable prefix of the history by binary search. */
function explainFailure(
  operations: readonly RegistryOperation[],
  budget: number,
): { longest: readonly RegistryOperation[]; explanation: string } {
  const known = completedOperations(operations);
  let order: Order = { operations: [], state: UNUSED };
  let good = 0;
  for (let bad = known.length; bad - good > 1;) {
    const middle = (good + bad) >> 1;
    const found = search(problem(operations, known.slice(0, middle)), budget);
    if (found === null || found === 'unknown') bad = middle;
    else [good, order] = [middle, found];
  }
  const [culprit] = known.slice(good);
  const answer = culprit === undefined ? '' : describe(culprit);
  const explanation = `result ${good + 1} of ${known.length} cannot be linearized: ${answer}; the previous ${good} can leave ${formatState(order.state)}`;
  return { longest: order.operations, explanation };
}

function describe(op: RegistryOperation): string {
  const value = op.type === 'publish' ? ` ${JSON.stringify(op.value)}` : '';
  const condition = op.type === 'read' || op.ifTimestamp === undefined ? '' : ` if at ${op.ifTimestamp}`;
  const times = `[${op.call}, ${op.return}]`;
  return `${op.type}${value}${condition} of client ${op.client} in ${times} -> ${JSON.stringify(op.output)}`;
}

function formatState({ value, timestamp, except }: KeyState): string {
  if (value === null) return `nothing (highest timestamp: ${timestamp})`;
  return `${JSON.stringify(value)} at ${timestamp}${except === null ? '' : ' or later'}`;
}
