/** The most bytes that a message needs besides its keys and values. */
export const MESSAGE_FRAME_BYTES = 1_024;

/** The most writes in one request. A leader refuses more, because each write costs it much more than its text does. */
export const MAX_FORWARDED = 1_000;

export const MAX_GROUP_LENGTH = 256;

export const GROUP_NAME: string = `a string of 1 to ${MAX_GROUP_LENGTH} characters without control characters`;

export function isGroupName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_GROUP_LENGTH && /^\P{Cc}+$/u.test(value);
}
