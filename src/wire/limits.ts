import { BYTES_PER_CHARACTER } from '../core/message-size.ts';

/** An upper bound on the overhead of a message, excluding keys and values. */
export const MESSAGE_FRAME_BYTES = 1_024;

/** Returns how many characters of data a request or reply can hold under a transport's byte limit. */
export function messageCapacity(maxRequestBytes: number | undefined): number {
  return Math.max(1, Math.floor((maxRequestBytes ?? Infinity) / BYTES_PER_CHARACTER) - MESSAGE_FRAME_BYTES);
}

/**
 * The maximum number of writes per request. A size limit is not enough, because even a tiny write costs CPU.
 */
export const MAX_FORWARDED = 1_000;

export const MAX_GROUP_LENGTH = 256;

export const GROUP_NAME: string = `a string of 1 to ${MAX_GROUP_LENGTH} characters without control characters`;

export function isGroupName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_GROUP_LENGTH && /^\P{Cc}+$/u.test(value);
}
