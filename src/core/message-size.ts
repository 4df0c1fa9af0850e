// Messages are split by their size in characters, which is much cheaper to measure than their size in bytes.

/** The most bytes that a character takes in UTF-8 JSON, unless it needs a `\u` escape. */
export const BYTES_PER_CHARACTER = 3;

const ESCAPED = /[\p{Cc}\p{Surrogate}]/gu;

/**
 * Returns the size of a key or name in a message. A control character or an unpaired surrogate counts twice,
 * because its escape takes six bytes. Values are JSON text, in which such characters are already escaped.
 */
export function wireLength(text: string): number {
  return text.length + (text.match(ESCAPED)?.length ?? 0);
}

/**
 * Returns how many of the first `items` fit into `maxSize`. The first item is always counted, so that the
 * sender makes progress.
 */
export function countFitting<T>(items: readonly T[], maxSize: number, sizeOf: (item: T) => number): number {
  let size = 0;
  const end = items.findIndex((item, at) => {
    size += sizeOf(item);
    return size > maxSize && at > 0;
  });
  return end === -1 ? items.length : end;
}
