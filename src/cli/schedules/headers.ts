// Reads `--header`. A header may hold a password, so no error quotes it.
import { usageError } from '../command.ts';
import { read } from '../options.ts';

const HEADER = /^([\w!#$%&'*+.^`|~-]+):[ \t]*([!-~][\t -~]*)$/;

/**
 * Returns the headers by their lowercase names.
 *
 * @param flags each is `Name: value`, or `@FILE` for a file with one header on each line
 * @throws RaftError `BAD_OPTION`
 */
export function readHeaders(flags: readonly string[]): Readonly<Record<string, string>> {
  const lines = flags.flatMap((flag) =>
    flag.startsWith('@') ? read('header', flag.slice(1)).trim().split(/\n\s*/) : flag,
  );
  const headers = new Map<string, string>();
  for (const line of lines) {
    const [, typedName, value] = HEADER.exec(line.trim()) ?? [];
    if (typedName === undefined || value === undefined)
      throw usageError('--header: expected "Name: value" in quotes and in printable ASCII, or @FILE');
    const name = typedName.toLowerCase();
    const separator = name === 'cookie' ? '; ' : ', ';
    headers.set(name, headers.has(name) ? `${headers.get(name)}${separator}${value}` : value);
  }
  return Object.fromEntries(headers);
}
