/**
 * Matches the start of a key or value that `parseStored` must pad with spaces. A string of at most ten
 * characters is padded so that V8 does not intern it. A string that starts with a space is also padded,
 * because `unpad` would otherwise mistake that space for padding.
 */
const TO_PAD = /"(?:key|value)":"(?= |(?:[^"\\]|\\.){0,10}")/g;
const PADDING = ' '.repeat(11);

/**
 * Parses JSON written by a store. V8's `JSON.parse` interns every string of up to ten characters. When V8's
 * string table has a million entries, growing the table blocks the event loop for 90 ms. To avoid interning,
 * short keys and values are padded during parsing.
 */
export function parseStored(json: string): unknown {
  const padded = json.replace(TO_PAD, `$&${PADDING}`);
  const content: unknown = JSON.parse(padded);
  if (padded.length > json.length) unpad(content as Content);
  return content;
}

type Content = Record<string, unknown>;

function unpad(content: Content): void {
  for (const name in content) {
    const field = content[name];
    if (typeof field === 'object' && field !== null) unpad(field as Content);
    else if ((name === 'key' || name === 'value') && typeof field === 'string' && field.startsWith(' '))
      content[name] = field.slice(PADDING.length);
  }
}
