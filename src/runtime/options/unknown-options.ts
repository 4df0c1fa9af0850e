// An unknown option is an error, because ignoring one such as `ifVersion` can lose data. Members and discovered
// peers are data, which may carry the application's own fields, so theirs cause only a warning.
import { RaftError } from '../../core/errors.ts';
import type { Member } from '../../core/membership.ts';
import type { RaftWarning } from '../health/warnings.ts';
import { emitProcessWarning } from '../process/print.ts';

const MAX_REPORTED = 100;
const reported = new Set<string>();

/**
 * Rejects the options that an API does not have. A field that is undefined asks for nothing, and is ignored.
 * The error never shows a value.
 *
 * @param owner the API that received the options
 * @param adviceFor returns a better remedy for an unknown name than the general one, if there is any
 * @throws RaftError `BAD_OPTION`
 */
export function checkUnknownOptions(
  owner: string,
  options: object | null | undefined,
  known: readonly string[],
  adviceFor?: (name: string) => string | undefined,
): void {
  const [name] = unknownFields(options, known);
  if (name === undefined) return;
  const advice = adviceFor?.(name) ?? adviceFromNames(name, known);
  throw new RaftError('BAD_OPTION', `${owner} has no option ${JSON.stringify(name)}; ${advice}`);
}

function unknownFields(given: object | null | undefined, known: readonly string[]): readonly string[] {
  if (typeof given !== 'object' || given === null) return [];
  return Object.keys(given).filter((name) => !known.includes(name) && Reflect.get(given, name) !== undefined);
}

function adviceFromNames(name: string, known: readonly string[]): string {
  const intended = known.find((option) => isMisspelling(name, option));
  if (intended !== undefined) return `did you mean "${intended}"?`;
  return `remove it. ${known.length === 1 ? 'The only option is' : 'The options are'} ${known.join(', ')}`;
}

/**
 * Emits the process warning `UNKNOWN_OPTION` if `data` has fields that raftbeat ignores, once for each message.
 * The fields' values are never shown.
 */
export function warnOfUnknownFields(owner: string, data: object, known: readonly string[]): void {
  const names = unknownFields(data, known);
  if (names.length === 0) return;
  const message = describe(owner, names);
  if (reported.has(message) || reported.size >= MAX_REPORTED) return;
  reported.add(message);
  emitProcessWarning('UNKNOWN_OPTION', message);
}

/** Returns a warning if any member has fields that raftbeat ignores, such as a misspelled `priority`. */
export function memberWarnings(members: readonly (string | Member)[]): readonly RaftWarning[] {
  const known = ['ip', 'priority', 'observer'];
  const names = new Set(
    members.flatMap((member) => (typeof member === 'string' ? [] : unknownFields(member, known))),
  );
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
