/** Where a key or a value begins that has at most ten characters, or that could be taken for a padded one. */
const TO_PAD = /"(?:key|value)":"(?= |(?:[^"\\]|\\.){0,10}")/g;
const PADDING = ' '.repeat(11);

/**
 * Parses JSON that a store has written. `JSON.parse` enters each text of up to ten characters in one table for the whole process, and
 * with a million of them that table takes 90 ms to grow. So short keys and values are padded while they are parsed.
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
