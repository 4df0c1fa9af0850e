// Keeps untrusted text, such as a job's error, from controlling a terminal or forging a log entry.
import { withoutColors } from '../color-codes.ts';

/** Matches control characters, line separators, and the characters that reorder text. */
export const UNPRINTABLE: RegExp = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]+/gu;

/** A long entry keeps this many characters at each end, because its cause and our advice come last. */
const END_CHARACTERS = 4_000;

/** Strips control characters, so that untrusted text cannot inject terminal escape sequences. */
export function sanitize(text: string): string {
  return text.replaceAll(UNPRINTABLE, ' ');
}

/**
 * Returns `text` as one entry for stderr. Further lines are indented instead of joined, because an error can
 * contain a Kubernetes Role to apply. Indented YAML stays valid, except for its `---` separator.
 */
export function printable(text: string): string {
  const lines = shorten(withoutColors(text))
    .split(/[\r\n]+/)
    .map(sanitize);
  return lines.map((line, at) => (at === 0 || line === '---' ? line : `    ${line}`)).join('\n');
}

function shorten(text: string): string {
  const omitted = text.length - 2 * END_CHARACTERS;
  if (omitted <= 0) return text;
  return `${text.slice(0, END_CHARACTERS)} [${omitted} characters omitted] ${text.slice(-END_CHARACTERS)}`;
}
