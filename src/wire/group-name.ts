export const MAX_GROUP_LENGTH = 256;

export const GROUP_NAME: string = `a text of 1 to ${MAX_GROUP_LENGTH} characters without control characters`;

export function isGroupName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_GROUP_LENGTH && /^\P{Cc}+$/u.test(value);
}
