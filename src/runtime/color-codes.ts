/**
 * Matches the terminal sequences that set a color or style, and the resets that grep and tput add
 * to them. It also matches the start of one before "...", where a stored error was shortened.
 */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these sequences start with the escape character
const COLOR_CODES = /\x1b\[[\d;:]*[mK]|\x1b\(B|\x1b\[?[\d;:]*(?=\.{3})/g;

/** Removes terminal color codes, which would otherwise appear as text such as `[31m`. */
export function withoutColors(text: string): string {
  return text.replace(COLOR_CODES, '');
}
