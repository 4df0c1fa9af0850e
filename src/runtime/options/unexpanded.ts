// The one list of the syntaxes that a shell or a template engine should have replaced in a value.

interface Syntax {
  readonly cause: string;
  /** Matches a value that has the syntax somewhere. */
  readonly part: RegExp;
  /** Set if `part` also matches many random passwords. */
  readonly occursByChance?: true;
  /** Matches a value that is nothing but the syntax, and that is no random password. */
  readonly whole: RegExp;
}

const VARIABLE = 'an unexpanded variable';

const SYNTAXES: readonly Syntax[] = [
  { cause: 'an unexpanded command', part: /\$\(.+\)|^`.+`$/, whole: /^(?:\$\(.+\)|`.+`)$/ },
  { cause: VARIABLE, part: /\$\{.+\}/, whole: /^\$\{[^}]+\}+$/ },
  { cause: VARIABLE, part: /^\$[A-Z_][A-Z\d_]*$/, whole: /^\$[A-Z]+(?:_[A-Z\d]+)+$/ },
  { cause: VARIABLE, part: /\$[{A-Za-z_]/, occursByChance: true, whole: /^\$[a-z]+(?:_[a-z\d]+)+$/ },
  // The syntax of cmd.exe. A random password between two percent signs has mixed case, or digits and no underscore.
  {
    cause: VARIABLE,
    part: /%\w+%/,
    occursByChance: true,
    whole: /^%(?:[A-Z]+(?:_[A-Z\d]+)*|[a-z]+(?:_[a-z\d]+)+)%$/,
  },
  // The syntax of Ansible and Helm.
  { cause: 'an unexpanded template', part: /\{\{[^}]+\}\}/, whole: /^\{\{[^}]+\}\}$/ },
];

/** Describes what was probably left unexpanded in a value that a person wrote, such as a path. */
export function unexpandedIn(value: string): string | undefined {
  return SYNTAXES.find(({ part }) => part.test(value))?.cause;
}

/** Like {@link unexpandedIn}, for a value that may be random. */
export function unexpandedInSecret(secret: string): string | undefined {
  return SYNTAXES.find(({ part, occursByChance }) => !occursByChance && part.test(secret))?.cause;
}

/** Describes a value that holds nothing else. */
export function unexpandedAsWhole(value: string): string | undefined {
  return SYNTAXES.find(({ whole }) => whole.test(value))?.cause;
}
