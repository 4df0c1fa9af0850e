/** Builds JSON of at least `length` characters by joining parts between `head` and `tail`. */
export function long(length: number, part: (at: number) => string, head = '[', tail = ']'): string {
  const parts: string[] = [];
  for (let size = 0; size < length; size += (parts.at(-1)?.length ?? 0) + 1) parts.push(part(parts.length));
  return head + parts.join(',') + tail;
}

/** Returns a distinct alphabetic name for each index. */
export function nameOf(at: number): string {
  return at.toString(26).replace(/\d/g, (digit) => String.fromCharCode(113 + Number(digit)));
}
