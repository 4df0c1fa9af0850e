/** One client's operation on one key. */
interface Invocation {
  /** Identifies the client in explanations. */
  readonly client: string | number;
  readonly key: string;
  /** The call time, in any unit. An operation that returned at exactly this time counts as concurrent. */
  readonly call: number;
  /**
   * The return time, not before `call`. Null if the outcome is unknown: the operation may then take effect at
   * any time after its call, or never. It takes effect at most once.
   */
  readonly return: number | null;
}

/** The compare-and-swap condition of a write. */
interface Condition {
  /** The timestamp that the key must have, or 0 if it must be absent. Omit for an unconditional write. */
  readonly ifTimestamp?: number | undefined;
}

/**
 * Why an operation had no effect. `CONFLICT` means that the compare-and-swap failed. `FAILED` stands for any
 * other error that guarantees that nothing changed.
 */
export type Refusal = 'CONFLICT' | 'FAILED';

/** A `publish` call. Its output is the timestamp of the new value. */
export interface PublishOperation extends Invocation, Condition {
  readonly type: 'publish';
  readonly value: string;
  readonly output?: number | Refusal | undefined;
}

/**
 * A `remove` call. Its output is whether the key existed. A conditional remove of a missing key may also give
 * `CONFLICT`.
 */
export interface RemoveOperation extends Invocation, Condition {
  readonly type: 'remove';
  readonly output?: boolean | Refusal | undefined;
}

/** A linearizable read. Its output is the value and timestamp, or null for a missing key. */
export interface ReadOperation extends Invocation {
  readonly type: 'read';
  readonly output?: { readonly value: string; readonly timestamp: number } | null | 'FAILED' | undefined;
}

/** One operation in a history. `output` is ignored if `return` is null. */
export type RegistryOperation = PublishOperation | RemoveOperation | ReadOperation;

/**
 * The state of one key after some operations. The timestamp may be uncertain, in which case this object
 * stands for several possible states.
 */
export interface KeyState {
  /** Null if the key is absent. */
  readonly value: string | null;
  /** The highest timestamp that the key has had, or 0 if it was never written. */
  readonly timestamp: number;
  /**
   * Null if `timestamp` is exact. Otherwise `timestamp` is only a lower bound, and this field lists the
   * higher timestamps that have been ruled out. The timestamp can be uncertain because a newly created key
   * may start at any timestamp above those that it had before. It stays uncertain until a client observes the
   * actual timestamp.
   */
  readonly except: readonly number[] | null;
}

/** A key that was never written. */
export const UNUSED: KeyState = { value: null, timestamp: 0, except: null };

/**
 * Applies a completed operation. Returns the same object if nothing changed, or undefined if its result is
 * impossible.
 */
export function applyCompleted(state: KeyState, op: RegistryOperation): KeyState | undefined {
  if (op.type === 'read') return afterRead(state, op);
  if (op.output === 'CONFLICT') return whereConditionFails(state, op.ifTimestamp);
  if (op.type === 'remove' && op.output === false) return state.value === null ? state : undefined;
  const before = whereConditionHolds(state, op.ifTimestamp);
  if (before === undefined) return undefined;
  if (op.type === 'remove') return afterRemoval(before);
  return typeof op.output === 'number' ? afterPublication(before, op.value, op.output) : undefined;
}

/** Applies a write with an unknown outcome. Returns undefined if it would have no effect. */
export function applyUnknown(state: KeyState, op: RegistryOperation): KeyState | undefined {
  if (op.type === 'read') return undefined;
  const before = whereConditionHolds(state, op.ifTimestamp);
  if (before === undefined) return undefined;
  if (op.type === 'remove') return afterRemoval(before);
  const except = before.value === null ? [] : (before.except?.map((timestamp) => timestamp + 1) ?? null);
  return { value: op.value, timestamp: before.timestamp + 1, except };
}

function afterRead(state: KeyState, { output }: ReadOperation): KeyState | undefined {
  if (output === null) return state.value === null ? state : undefined;
  if (typeof output !== 'object' || output.value !== state.value) return undefined;
  return whereConditionHolds(state, output.timestamp);
}

function afterRemoval({ value, timestamp }: KeyState): KeyState | undefined {
  return value === null ? undefined : { value: null, timestamp, except: null };
}

function afterPublication(before: KeyState, value: string, timestamp: number): KeyState | undefined {
  const fits =
    before.value === null
      ? timestamp > before.timestamp
      : whereConditionHolds(before, timestamp - 1) !== undefined;
  return fits ? { value, timestamp, except: null } : undefined;
}

function whereConditionHolds(state: KeyState, ifTimestamp: number | undefined): KeyState | undefined {
  if (ifTimestamp === undefined) return state;
  if (ifTimestamp === 0 || state.value === null)
    return ifTimestamp === 0 && state.value === null ? state : undefined;
  if (state.except === null) return state.timestamp === ifTimestamp ? state : undefined;
  if (ifTimestamp < state.timestamp || state.except.includes(ifTimestamp)) return undefined;
  return { value: state.value, timestamp: ifTimestamp, except: null };
}

function whereConditionFails(state: KeyState, ifTimestamp: number | undefined): KeyState | undefined {
  if (ifTimestamp === undefined) return undefined;
  const matching = whereConditionHolds(state, ifTimestamp);
  if (matching === undefined) return state;
  if (state.except === null || matching === state) return undefined;
  const except = new Set([...state.except, ifTimestamp]);
  let { timestamp } = state;
  while (except.delete(timestamp)) timestamp++;
  return { value: state.value, timestamp, except: [...except].toSorted((a, b) => a - b) };
}
