import { readLongJson } from './long-json.js';

/** Any text up to this length is parsed within a few ms. */
const SHORT = 65_536;

export function isShort(text: string): boolean {
  return text.length <= SHORT;
}

/**
 * Parses JSON that came from outside.
 *
 * @throws SyntaxError if it is not JSON, or costs too much
 */
export function parseJson(text: string): unknown {
  if (isShort(text)) return JSON.parse(text);
  return readLongJson(text, Infinity).next().value;
}

export function parsed(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}

/**
 * Parses JSON that may be many MiB long, and lets other work run in between.
 *
 * @param turn called after each part; resolves when the other work had its turn. If it throws, parsing ends
 * @throws SyntaxError as {@link parseJson}
 */
export async function parseJsonIncrementally(text: string, turn: () => Promise<unknown>): Promise<unknown> {
  const reading = readLongJson(text, SHORT);
  let step = reading.next();
  for (; step.done !== true; step = reading.next()) await turn();
  return step.value;
}
