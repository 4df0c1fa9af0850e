// The one list of mistakes in secrets and tokens, wherever they come from.
import { refuseOutsideDevelopment } from '../development.ts';
import { unexpandedAsWhole, unexpandedInSecret } from './unexpanded.ts';

export const MIN_SECRET_LENGTH = 16;

/** Matches the comment lines that a configuration tool writes at the top of a file. */
const HEADER = /^(?:#[^\n]*\n\s*)+/;

/** The mistakes with which a value can still be secret. */
const MISTAKES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^\uFEFF/, 'a byte order mark'],
  [/\0/, 'UTF-16 encoding'],
  [/^["'“‘].*["'”’]$/s, 'surrounding quotes'],
  [/^\s|\s$/, 'leading or trailing spaces'],
  [HEADER, 'a comment line'],
  [/\s#/, 'a trailing comment'],
];

/** Describes what is probably wrong with a secret, without quoting it. */
export function secretMistake(secret: string): string | undefined {
  return (
    placeholderIn(secret) ??
    unexpandedInSecret(secret) ??
    MISTAKES.find(([pattern]) => pattern.test(secret))?.[1]
  );
}

/**
 * Returns the problem if one of `values` is a placeholder. Every secret of a list counts, because a node accepts
 * each of them. The text never quotes a value.
 *
 * @param name the option or variable that `values` came from
 * @param remedy a sentence without a final period
 */
export function placeholderProblems(
  name: string,
  values: readonly string[],
  remedy: string,
): readonly string[] {
  const cause = values.map(placeholderIn).find((found) => found !== undefined);
  return cause === undefined
    ? []
    : [`${name} holds only the text of ${cause}, so anyone can guess it. ${remedy}`];
}

/** @throws RaftError `BAD_OPTION` outside development, if {@link placeholderProblems} finds one */
export function refusePlaceholders(name: string, values: readonly string[], remedy: string): void {
  refuseOutsideDevelopment(...placeholderProblems(name, values, remedy));
}

/** Describes a value that is nothing but a mistake, so that anyone can guess it. */
function placeholderIn(value: string): string | undefined {
  // An env file can leave spaces, a trailing comment and quotes around the placeholder.
  const trimmed = value.trim();
  const body = trimmed.replace(HEADER, '');
  const [commented, bare] = [unquoted(body), unquoted(body.replace(/\s#.*/s, '').trim())];
  const unexpanded = unexpandedAsWhole(commented) ?? unexpandedAsWhole(bare);
  if (unexpanded !== undefined) return unexpanded;
  // systemd and `docker run --env-file` keep the comment in `NAME= # generate one` as the value.
  if (/^#.*\s/.test(commented)) return 'a comment';
  // The header stays part of the secret, but is too easy to guess to count toward its length.
  if (body !== trimmed && bare.length < MIN_SECRET_LENGTH)
    return `a comment and fewer than ${MIN_SECRET_LENGTH} other characters`;
  return undefined;
}

function unquoted(text: string): string {
  return text.replace(/^["']|["']$/g, '');
}
