import { RaftError } from '../errors.ts';
import { type Datums, sizeOfOp } from './datums.ts';
import { RESERVED_PREFIX } from './members.ts';
import type { Write } from './writes.ts';

/** Registry size limits, in characters. Ki is 1,024, and Mi is 1,048,576. */
export interface RegistryLimits {
  /** The maximum key length, at most 1,024. @default 1024 */
  readonly maxKeyLength: number;
  /** The maximum length of a JSON-encoded value, at most 1,048,576. @default 65536 */
  readonly maxValueLength: number;
  /** The maximum size of uncommitted writes. Further writes fail with `BUSY`. @default 16 Mi */
  readonly maxTailSize: number;
  /**
   * The amount of committed log to keep in memory. A follower that falls further behind must fetch a snapshot.
   * Raise it if writes outpace that download.
   * @default 16 Mi
   */
  readonly maxHistorySize: number;
  /**
   * The maximum amount of data per message. A node lowers it to fit its transport's limit. A single value that
   * exceeds it is still sent.
   * @default 256 Ki
   */
  readonly maxMessageSize: number;
  /**
   * The maximum total size of keys and values, counting 64 characters of overhead per key. Writes that would
   * exceed it fail with `TOO_LARGE`, unless they shrink the data. A node warns with `LARGE_REGISTRY` at half
   * of this size or at 256 Mi, whichever is less.
   *
   * @default no limit
   */
  readonly maxDataSize?: number;
}

export const REGISTRY_LIMITS: Required<RegistryLimits> = {
  maxKeyLength: 1_024,
  maxValueLength: 65_536,
  maxTailSize: 16 * 2 ** 20,
  maxHistorySize: 16 * 2 ** 20,
  maxMessageSize: 256 * 2 ** 10,
  maxDataSize: Number.MAX_SAFE_INTEGER,
};

/**
 * Validates a write. Returns the error to reject it with, or null if it is acceptable. `tailSize` is the size
 * of the uncommitted writes that precede this write.
 */
export function validateWrite(
  { key, value }: Write,
  datums: Datums,
  limits: Required<RegistryLimits>,
  tailSize: number,
): RaftError | null {
  const { maxKeyLength, maxValueLength, maxTailSize, maxDataSize } = limits;
  if (key.startsWith(RESERVED_PREFIX))
    return new RaftError('BAD_REQUEST', `keys that begin with ${RESERVED_PREFIX} are reserved`);
  if (key.length > maxKeyLength || (value?.length ?? 0) > maxValueLength) {
    const message = `keys are limited to ${maxKeyLength} characters and JSON-encoded values to ${maxValueLength}`;
    return new RaftError('TOO_LARGE', message);
  }
  if (tailSize > maxTailSize) return new RaftError('BUSY', 'too many uncommitted writes; retry later');
  if (value === null) return null;
  const room = maxDataSize - datums.size - tailSize;
  const present = datums.newest(key);
  const growth = sizeOfOp({ key, value }) - (present === null ? 0 : sizeOfOp({ key, value: present.value }));
  // A write that does not add to the data size is allowed even if the data already exceeds the limit.
  if (growth <= Math.max(0, room)) return null;
  const what = `the registry is full: this write would exceed registry.maxDataSize (${maxDataSize} characters)`;
  return new RaftError('TOO_LARGE', `${what}; remove some keys, or raise the limit on all nodes`);
}
