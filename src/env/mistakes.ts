// Detects common mistakes in env files, such as leftover quotes and unexpanded variables. The values are
// still used as written. If raftbeat corrected a secret, upgraded nodes would disagree with older nodes about
// the secret. If it corrected a path, the existing store would be orphaned.
import { resolve, sep } from 'node:path';
import type { RaftWarning } from '../runtime/health/warnings.js';
import { type Environment, hiddenVariables, isUnfinished } from './env-file.js';
import { maskAssignment } from './merged-variables.js';

type Mistake = readonly [pattern: RegExp, cause: string];

const COMMAND: Mistake = [/\$\(.+\)|^`.+`$/, 'an unexpanded command'];
const COMMENT: Mistake = [/\s#/, 'a trailing comment'];
const NEXT_LINE: Mistake = [/^(?:export\s+)?RAFTBEAT_\w+\s*=/, 'the next line of the env file as its value'];

const SECRET_MISTAKES: readonly Mistake[] = [
  NEXT_LINE,
  COMMAND,
  [/\$\{.+\}|^\$[A-Z_][A-Z\d_]*$/, 'an unexpanded variable'],
  [/^\uFEFF/, 'a byte order mark'],
  [/\0/, 'UTF-16 encoding'],
  [/^["'“‘].*["'”’]$/s, 'surrounding quotes'],
  [/^\s|\s$/, 'leading or trailing spaces'],
  COMMENT,
];

const PATH_MISTAKES: readonly Mistake[] = [
  NEXT_LINE,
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

/** Warns about a member list that seems to be only its first line. A template can also leave a trailing comma. */
export function memberListWarnings(env: Environment): readonly RaftWarning[] {
  const list = hiddenVariables(env).get('RAFTBEAT_MEMBERS')?.value ?? env['RAFTBEAT_MEMBERS'] ?? '';
  if (!isUnfinished(list.trim())) return [];
  const message =
    'RAFTBEAT_MEMBERS looks incomplete, and is used as written. A node that lists only itself is always the leader. ' +
    'Keep the list on one line, close its quotes and brackets, and remove any trailing separator';
  return [{ code: 'SUSPICIOUS_VALUE', message }];
}

export function dataDirectoryWarnings(directory: string): readonly RaftWarning[] {
  const path = resolve(maskAssignment(directory));
  const cause = findMistake(PATH_MISTAKES, directory);
  // The standalone server of Next.js changes its working directory to `.next`, so a relative path ends up in
  // the build output.
  if (cause === undefined && !path.split(sep).includes('.next')) return [];
  const problem =
    cause === undefined
      ? `the store is in "${path}", which next build erases, so RAFTBEAT_DATA_DIR must be an absolute path outside it`
      : `RAFTBEAT_DATA_DIR has ${cause}, and is used as written, so the store is in "${path}"`;
  const message = `${problem}. To correct this, stop every node that uses this directory, move its files to the intended one, and then change the variable`;
  return [{ code: 'SUSPICIOUS_VALUE', message }];
}

/** Describes an empty store in the default directory, which a deploy can leave behind with the old release. */
export function defaultDirectoryWarning(directory: string): RaftWarning {
  const message =
    `RAFTBEAT_DATA_DIR is not set, and the store in "${resolve(directory)}" is empty. This is normal at the very first start. ` +
    'But if each release has its own folder or container, every deploy loses the store, which can lower fencing tokens and reset schedules. ' +
    'Stop every node that uses this directory, move its files to an absolute path that deploys keep, and set RAFTBEAT_DATA_DIR to that path';
  return { code: 'SUSPICIOUS_VALUE', message };
}
