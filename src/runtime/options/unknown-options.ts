// Programs often pass a larger configuration object than an API needs, so an unknown field is a warning
// rather than an error.
import { RaftError } from '../../core/errors.js';
import type { Member } from '../../core/membership.js';
import type { RaftWarning } from '../health/warnings.js';

const MAX_REPORTED = 100;
const reported = new Set<string>();

/**
 * Reports the fields that an API ignores, without repeating a report. It uses a process warning, because an
 * object has no listeners while it is being constructed. The fields' values are never shown.
 *
 * @param owner the API that received the fields
 * @param unknown the fields that remain after the known options are removed
 * @param protective the names and values of the options that are dangerous to omit by accident, such as
 *   `ifTimestamp`
 * @throws RaftError `BAD_OPTION` for a likely misspelling of a protective option that is not set
 */
export function checkUnknownOptions(owner: string, unknown: object, protective: object = {}): void {
  const names = Object.keys(unknown);
  if (names.length === 0) return;
  for (const [option, value] of Object.entries(protective)) {
    const typo = value === undefined ? names.find((name) => isMisspelling(name, option)) : undefined;
    if (typo !== undefined)
      throw new RaftError('BAD_OPTION', `${owner} has no option "${typo}"; did you mean "${option}"?`);
  }
  warnOfIgnoredOption(describe(owner, names));
}

/** Emits the process warning `UNKNOWN_OPTION`, once for each message. */
export function warnOfIgnoredOption(message: string): void {
  if (reported.has(message) || reported.size >= MAX_REPORTED) return;
  reported.add(message);
  const { process } = globalThis as { process?: { emitWarning?(message: string, options: object): void } };
  if (process?.emitWarning) process.emitWarning(message, { type: 'RaftWarning', code: 'UNKNOWN_OPTION' });
  // biome-ignore lint/suspicious/noConsole: browsers have no process warnings
  else console.warn(`raftbeat: ${message}`);
}

/** Returns a warning if any member has fields that raftbeat ignores, such as a misspelled `priority`. */
export function memberWarnings(members: readonly (string | Member)[]): readonly RaftWarning[] {
  const names = new Set(members.flatMap((member) => (typeof member === 'string' ? [] : Object.keys(member))));
  for (const known of ['ip', 'priority', 'observer']) names.delete(known);
  if (names.size === 0) return [];
  const message = `${describe('members', [...names])}; a member has only ip, priority and observer`;
  return [{ code: 'UNKNOWN_OPTION', message }];
}

function describe(owner: string, names: readonly string[]): string {
  const list = names.map((name) => JSON.stringify(name)).join(', ');
  return `${owner}: ignoring unknown ${names.length === 1 ? 'field' : 'fields'} ${list}`;
}

/**
 * Whether `name` differs from `intended` by at most one typo, or two typos if `intended` is long. Case and
 * separators are ignored.
 */
export function isMisspelling(name: string, intended: string): boolean {
  const fold = (text: string): string => text.toLowerCase().replace(/[\s_-]/g, '');
  const [given, wanted] = [fold(name), fold(intended)];
  // A very short option name such as `tls` is one letter away from unrelated words (`tld`, `ts`). A word
  // therefore counts as a misspelling of a short name only if it contains every letter of that name.
  if (wanted.length <= 3 && ![...wanted].every((letter) => given.includes(letter))) return false;
  // A name that lacks the option's first two letters is a different word, not a typo: `timestamp` does not
  // mean `ifTimestamp`.
  if (given === wanted.slice(2)) return false;
  return isWithinEdits(given, wanted, wanted.length > 8 ? 2 : 1);
}

/**
 * Whether `a` can be turned into `b` with at most `edits` edits. An edit inserts, deletes or replaces a
 * letter, or swaps two adjacent letters.
 */
function isWithinEdits(a: string, b: string, edits: number): boolean {
  if (a === b) return true;
  if (edits === 0) return false;
  if (a[0] === b[0]) return isWithinEdits(a.slice(1), b.slice(1), edits);
  const after = (ofA: number, ofB: number): boolean => isWithinEdits(a.slice(ofA), b.slice(ofB), edits - 1);
  return after(1, 0) || after(0, 1) || after(1, 1) || (a[0] === b[1] && a[1] === b[0] && after(2, 2));
}
