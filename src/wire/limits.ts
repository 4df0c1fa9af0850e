/** An upper bound on the overhead of a message, excluding keys and values. */
export const MESSAGE_FRAME_BYTES = 1_024;

/**
 * The maximum number of writes per request. A size limit is not enough, because even a tiny write costs CPU.
 */
export const MAX_FORWARDED = 1_000;

export const MAX_GROUP_LENGTH = 256;

export const GROUP_NAME: string = `a string of 1 to ${MAX_GROUP_LENGTH} characters without control characters`;

export function isGroupName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_GROUP_LENGTH && /^\P{Cc}+$/u.test(value);
}
