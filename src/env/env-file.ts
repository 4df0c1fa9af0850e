// Recognizes variables that `node --env-file` has misread. It includes a byte order mark in the name of the
// first variable. Node 20 does the same with a tab, and with preceding lines that it fails to skip, such as a
// line of spaces or an indented comment. After an empty value with a trailing space, Node 22 and 24 take the
// next line for that value.

/** Environment variables by name, as in `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Captures the intended name from the last line of a misread name. `\s` also matches a byte order mark. */
const INTENDED_NAME = /^(?:.*\n)?\s*(?:export\s+)?(\w+)\s*$/s;

/** Matches a value that is one whole assignment, but not a shell command that starts with one. */
const SWALLOWED_LINE = /^(?:export\s+)?(RAFTBEAT_\w+)\s*=\s*(["'[].*["'\]]|(?:[^\s,]|,\s*)+)$/;

/** Matches a misread name whose last line is a comment. */
const COMMENT = /(?:^|\n)\s*#[^\n]*$/;

interface HiddenVariable {
  readonly value: string | undefined;
  readonly hasByteOrderMark: boolean;
  /** Whether the value seems to continue on lines that Node has dropped. */
  readonly isCutShort?: boolean;
}

/**
 * Returns the variables whose names were misread, keyed by the intended name. A variable that is also set
 * under its intended name is left out.
 */
export function hiddenVariables(env: Environment): ReadonlyMap<string, HiddenVariable> {
  const hidden = new Map<string, HiddenVariable>();
  for (const [key, value] of Object.entries(env)) {
    const [, swallowed, assigned = ''] = SWALLOWED_LINE.exec(value ?? '') ?? [];
    if (swallowed !== undefined && !env[swallowed] && !COMMENT.test(key))
      hidden.set(swallowed, { value: assigned, hasByteOrderMark: false, isCutShort: isUnfinished(assigned) });
    const name = INTENDED_NAME.exec(key)?.[1] ?? key;
    if (name === key || env[name]) continue;
    const hasByteOrderMark = key.startsWith('\uFEFF');
    // Any other name could be the last line of an unquoted private key, which must not appear in a warning.
    if (hasByteOrderMark || /^(?:RAFTBEAT|NODE)_/.test(name)) hidden.set(name, { value, hasByteOrderMark });
  }
  return hidden;
}

/** Whether a list leaves a quote or bracket open, or has only one item and then a separator or backslash. */
export function isUnfinished(list: string): boolean {
  const count = (character: string): number => list.split(character).length - 1;
  const hasOpenQuote = ['"', "'", '`'].some((quote) => count(quote) % 2 === 1);
  return hasOpenQuote || count('[') > count(']') || /^[^\s"',;]+\s*[,;\\][\s\\]*$/.test(list);
}

/** If `value` is the next line of the env file, returns the name of the variable on that line. */
export function swallowedVariable(value: string | undefined): string | undefined {
  return SWALLOWED_LINE.exec(value ?? '')?.[1];
}

/**
 * Whether Node has read a UTF-16 env file, such as Windows PowerShell writes. All that remains of the file is
 * a variable whose name starts with the two undecodable bytes of its byte order mark.
 */
export function hasUtf16File(env: Environment): boolean {
  return Object.keys(env).some((key) => key.startsWith('\uFFFD\uFFFD'));
}
