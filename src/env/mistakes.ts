// Detects likely mistakes in values, such as leftover quotes and unexpanded variables. Such a value can also
// be intended, and is used as written: a corrected secret could differ from that of the peers, and a corrected
// path would leave the store behind.
import { resolve, sep } from 'node:path';
import type { RaftWarning } from '../runtime/health/warnings.js';

type Mistake = readonly [pattern: RegExp, cause: string];

const COMMAND: Mistake = [/\$\(.+\)|^`.+`$/, 'an unexpanded command'];
const COMMENT: Mistake = [/\s#/, 'a trailing comment'];

const SECRET_MISTAKES: readonly Mistake[] = [
  COMMAND,
  [/\$\{.+\}|^\$[A-Z_][A-Z\d_]*$/, 'an unexpanded variable'],
  [/^\uFEFF/, 'a byte order mark'],
  [/\0/, 'UTF-16 encoding'],
  [/^["'“‘].*["'”’]$/s, 'surrounding quotes'],
  [/^\s|\s$/, 'leading or trailing spaces'],
  COMMENT,
];

const PATH_MISTAKES: readonly Mistake[] = [
  COMMENT,
  COMMAND,
  [/\$[{A-Za-z_]|%\w+%/, 'an unexpanded variable'],
];

function findMistake(mistakes: readonly Mistake[], value: string): string | undefined {
  return mistakes.find(([pattern]) => pattern.test(value))?.[1];
}

/** Describes what is probably wrong with a secret, without quoting it. */
export function secretMistake(secret: string): string | undefined {
  return findMistake(SECRET_MISTAKES, secret);
}

/**
 * Returns a warning for each secret that looks like a mistake.
 *
 * @param name the variable or flag that `secrets` came from
 */
export function secretWarnings(name: string, secrets: readonly string[]): readonly RaftWarning[] {
  return secrets.flatMap((secret, at) => {
    const cause = secretMistake(secret);
    if (cause === undefined) return [];
    const source = name === 'RAFTBEAT_SECRETS' ? `${name}[${at}]` : name;
    const message =
      `${source} has ${cause}, and is used as written. Such a secret may be guessable, or differ between nodes. ` +
      'Rotate it with RAFTBEAT_SECRETS, or correct it on all nodes at once';
    return { code: 'SUSPICIOUS_VALUE', message };
  });
}

export function dataDirectoryWarnings(directory: string): readonly RaftWarning[] {
  const path = resolve(directory);
  const cause = findMistake(PATH_MISTAKES, directory);
  // The standalone server of Next.js changes its working directory to `.next`, so a relative path ends up in
  // the build output.
  if (cause === undefined && !path.split(sep).includes('.next')) return [];
  const problem =
    cause === undefined
      ? `the store is in "${path}", which next build erases, so RAFTBEAT_DATA_DIR must be an absolute path outside it`
      : `RAFTBEAT_DATA_DIR has ${cause}, and is used as written, so the store is in "${path}"`;
  const message = `${problem}. To correct this, stop every node that uses this directory, move its files to the intended one, and then change the variable. If the intended directory already has a store, change only the variable: never overwrite a store`;
  return [{ code: 'SUSPICIOUS_VALUE', message }];
}
