// Recognizes variables that `node --env-file` has misread. It includes a byte order mark in the name of the
// first variable. Node 20 does the same with a tab, and with preceding lines that it fails to skip, such as a
// line of spaces or an indented comment.
import type { Environment } from './parse.js';

/** Captures the intended name from the last line of a misread name. `\s` also matches a byte order mark. */
const INTENDED_NAME = /^(?:.*\n)?\s*(?:export\s+)?(\w+)$/s;

interface HiddenVariable {
  readonly value: string | undefined;
  readonly hasByteOrderMark: boolean;
}

/**
 * Returns the variables whose names were misread, keyed by the intended name. A variable that is also set
 * under its intended name is left out.
 */
export function hiddenVariables(env: Environment): ReadonlyMap<string, HiddenVariable> {
  const hidden = new Map<string, HiddenVariable>();
  for (const [key, value] of Object.entries(env)) {
    const name = INTENDED_NAME.exec(key)?.[1] ?? key;
    if (name === key || env[name]) continue;
    const hasByteOrderMark = key.startsWith('\uFEFF');
    // Any other name could be the last line of an unquoted private key, which must not appear in a warning.
    if (hasByteOrderMark || /^(?:RAFTBEAT|NODE)_/.test(name)) hidden.set(name, { value, hasByteOrderMark });
  }
  return hidden;
}

/**
 * Whether Node has read a UTF-16 env file, such as Windows PowerShell writes. All that remains of the file is
 * a variable whose name starts with the two undecodable bytes of its byte order mark.
 */
export function hasUtf16File(env: Environment): boolean {
  return Object.keys(env).some((key) => key.startsWith('\uFFFD\uFFFD'));
}
