// Detects likely mistakes in values, such as leftover quotes and unexpanded variables. Such a value can also
// be intended, and is used as written: a corrected secret could differ from that of the peers, and a corrected
// path would leave the store behind.
import { resolve, sep } from 'node:path';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import { secretMistake } from '../runtime/options/secret-mistakes.ts';
import { unexpandedIn } from '../runtime/options/unexpanded.ts';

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
  const cause = /\s#/.test(directory) ? 'a trailing comment' : unexpandedIn(directory);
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
