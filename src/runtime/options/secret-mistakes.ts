// The one list of mistakes in secrets and tokens, wherever they come from.
import { refuseOutsideDevelopment } from '../development.ts';

interface Mistake {
  readonly cause: string;
  /** Matches a value that has the mistake somewhere, but can still be secret. */
  readonly part?: RegExp;
  /** Matches a value that is nothing but the mistake, so that anyone can guess it. */
  readonly whole?: RegExp;
}

const MISTAKES: readonly Mistake[] = [
  { cause: 'an unexpanded command', part: /\$\(.+\)|^`.+`$/, whole: /^(?:\$\(.+\)|`.+`)$/ },
  {
    cause: 'an unexpanded variable',
    part: /\$\{.+\}|^\$[A-Z_][A-Z\d_]*$/,
    whole: /^(?:\$\{[^}]+\}+|\$[A-Z]+(?:_[A-Z\d]+)+|\$[a-z]+(?:_[a-z\d]+)+)$/,
  },
  // The syntax of cmd.exe. A random password between two percent signs has mixed case, or digits and no underscore.
  { cause: 'an unexpanded variable', whole: /^%(?:[A-Z]+(?:_[A-Z\d]+)*|[a-z]+(?:_[a-z\d]+)+)%$/ },
  // The syntax of Ansible and Helm.
  { cause: 'an unexpanded template', whole: /^\{\{[^}]+\}\}$/ },
  // systemd and `docker run --env-file` keep the comment in `NAME= # generate one` as the value.
  { cause: 'a comment', whole: /^#.*\s/ },
  { cause: 'a byte order mark', part: /^\uFEFF/ },
  { cause: 'UTF-16 encoding', part: /\0/ },
  { cause: 'surrounding quotes', part: /^["'“‘].*["'”’]$/s },
  { cause: 'leading or trailing spaces', part: /^\s|\s$/ },
  { cause: 'a trailing comment', part: /\s#/ },
];

/** Describes what is probably wrong with a secret, without quoting it. */
export function secretMistake(secret: string): string | undefined {
  return placeholderIn(secret) ?? MISTAKES.find(({ part }) => part?.test(secret))?.cause;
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

function placeholderIn(value: string): string | undefined {
  // An env file can leave spaces, a trailing comment and quotes around the placeholder.
  const trimmed = value.trim();
  const forms = [trimmed, trimmed.replace(/\s#.*/s, '').trim()].map((form) =>
    form.replace(/^["']|["']$/g, ''),
  );
  return MISTAKES.find(({ whole }) => forms.some((form) => whole?.test(form)))?.cause;
}
