// Rejects the variables that `node --env-file` has misread. A node would otherwise run without its member
// list, its secret or its store.
import { RaftError } from '../core/errors.ts';

/** Environment variables by name, as in `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Captures the intended name. `\s` also matches a byte order mark and a no-break space, which Node keeps. */
const OWN_NAME = /^\s*(?:export\s+)?(RAFTBEAT_\w+|NODE_ENV|NODE_APP_INSTANCE)\s*$/;

/** Matches a value that is one whole assignment, but not a shell command that starts with one. */
const WHOLE_LINE = /^(?:export\s+)?(RAFTBEAT_\w+)\s*=\s*(?:["'[].*["'\]]|(?:[^\s,]|,\s*)+)$/;

const UTF_16 = 'the env file looks like UTF-16, which Node cannot read. Save it as UTF-8';

const DATA_DIR = 'RAFTBEAT_DATA_DIR';

/** This precedes the other remedies, because a node that starts with the corrected file would not find its store. */
const MOVE_STORE_FIRST =
  `do not correct the misread env file before you have found the store. If the intended ${DATA_DIR} already has a store, ` +
  'move nothing: never overwrite a store. Otherwise, a node that has run keeps its store in ".raftbeat" under its working ' +
  'directory, or in a directory named after the misread value. Stop every node that uses that directory, and move its ' +
  'files to the intended one. Then correct the file: ';

/**
 * Checks that raftbeat's variables have arrived as they were written. The error quotes no value, because any
 * of them can contain a secret.
 *
 * @throws RaftError `BAD_OPTION` naming each misread variable and the cause
 */
export function checkEnvFile(env: Environment): void {
  const problems = new Set<string>();
  let mayMoveStore = false;
  for (const [key, value = ''] of Object.entries(env)) {
    const problem = findProblem(env, key, value);
    if (problem === null) continue;
    problems.add(problem);
    const mayHideDirectory = problem === UTF_16 || `${key} ${value}`.includes(DATA_DIR);
    mayMoveStore ||= key === DATA_DIR || (mayHideDirectory && !env[DATA_DIR]);
  }
  if (problems.size > 0)
    throw new RaftError('BAD_OPTION', (mayMoveStore ? MOVE_STORE_FIRST : '') + [...problems].join('. '));
}

function findProblem(env: Environment, key: string, value: string): string | null {
  // All that remains of such a file is a name that starts with the two undecodable bytes of its byte order mark.
  if (key.startsWith('\uFFFD\uFFFD')) return UTF_16;
  const name = OWN_NAME.exec(key)?.[1];
  // The real environment overrides the file, so a misread line is harmless if its variable is also set there.
  if (name !== undefined && name !== key && !env[name])
    return key.startsWith('\uFEFF')
      ? `${name} was misread, because a byte order mark precedes it. Save the env file as UTF-8 without that mark`
      : `${name} was misread, because Node took the text around it for part of its name. In the env file, remove "export" and any whitespace around the name`;
  const swallowed = WHOLE_LINE.exec(value)?.[1];
  if (swallowed !== undefined && (name === key || !env[swallowed]))
    return `${swallowed} was misread, because Node took its line for the value of the empty variable above it. In the env file, remove the space after that variable's equals sign`;
  if (name !== key) return null;
  if (/RAFTBEAT_\w+\s*=/.test(value))
    return `${name} contains the assignment of another variable. Set each one separately, and end every line of an env file with LF or CRLF`;
  if (name === 'RAFTBEAT_MEMBERS' && isUnfinished(value.trim()))
    return `${name} is incomplete, probably because it continues on a second line. Keep the list on one line, close its quotes and brackets, and remove any trailing separator`;
  return null;
}

/**
 * Whether a list leaves a quote or bracket open, or has only one item and then a separator or backslash. A
 * longer list may end with a separator, as templates write it: its first node cannot elect itself alone.
 */
function isUnfinished(list: string): boolean {
  const count = (character: string): number => list.split(character).length - 1;
  const hasOpenQuote = ['"', "'", '`'].some((quote) => count(quote) % 2 === 1);
  return hasOpenQuote || count('[') > count(']') || /^[^\s"',;]+\s*[,;\\][\s\\]*$/.test(list);
}
