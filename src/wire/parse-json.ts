import { readLongJson } from './long-json.ts';

/** Input up to this length parses within a few ms, whatever it contains. */
const SHORT = 65_536;

export function isShort(text: string): boolean {
  return text.length <= SHORT;
}

/**
 * Parses untrusted JSON.
 *
 * @throws SyntaxError if the input is invalid or exceeds a complexity limit
 */
export function parseJson(text: string): unknown {
  if (isShort(text)) return JSON.parse(text);
  return readLongJson(text, Infinity).next().value;
}

export function tryParseJson(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}

/**
 * Parses large JSON without blocking the event loop.
 *
 * @param turn awaited after each part, to yield; a rejection cancels parsing
 * @throws SyntaxError in the same cases as {@link parseJson}
 */
export async function parseJsonIncrementally(text: string, turn: () => Promise<unknown>): Promise<unknown> {
  const reading = readLongJson(text, SHORT);
  let step = reading.next();
  for (; step.done !== true; step = reading.next()) await turn();
  return step.value;
}
