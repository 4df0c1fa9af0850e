// If an env file starts with a byte order mark, `node --env-file` includes the mark in the name of the first
// variable.
import type { Environment } from './parse.js';

/**
 * Matches a variable name that starts with a byte order mark. On Node 20, the name also includes any comments
 * and blank lines that precede the variable.
 */
const MARKED_NAME = /^\uFEFF(?:.*\n)?\s*(?:export\s+)?(\w+)$/s;

/**
 * Returns the variables whose names start with a byte order mark, keyed by the intended name (without the
 * mark). A variable that is also set under its intended name is left out.
 */
export function markedVariables(env: Environment): ReadonlyMap<string, string | undefined> {
  const marked = new Map<string, string | undefined>();
  for (const [key, value] of Object.entries(env)) {
    const name = MARKED_NAME.exec(key)?.[1];
    if (name !== undefined && !env[name]) marked.set(name, value);
  }
  return marked;
}
