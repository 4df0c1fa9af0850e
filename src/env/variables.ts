import { RaftError } from '../core/errors.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import { isMisspelling } from '../runtime/options/unknown-options.js';
import { hasUtf16File, hiddenVariables, swallowedVariable } from './env-file.js';
import { type Environment, unquote } from './parse.js';

const PREFIX = 'RAFTBEAT_';
const NAMES = [
  'ADDRESS',
  'MEMBERS',
  'SECRET',
  'SECRETS',
  'SECRET_FILE',
  'DATA_DIR',
  'BIND',
  'TIMEOUT_MS',
] as const;
const VARIABLES: readonly string[] = NAMES.map((name) => PREFIX + name);
/** `fromEnv` does not read this variable, but `raftbeat schedules` and the application's dashboard do. */
const TOKEN_VARIABLE = 'RAFTBEAT_UI_TOKEN';
/** Only `raftbeat/nestjs` reads this variable. It does not call `fromEnv` when the variable switches it off. */
export const DISABLED_VARIABLE = 'RAFTBEAT_DISABLED';

/** Whether `RAFTBEAT_DISABLED` is set to anything other than `0`, `false`, `no` or `off`. */
export function isDisabled(env: Environment): boolean {
  return !/^(?:0|false|no|off|)$/i.test(unquote(env[DISABLED_VARIABLE] ?? ''));
}

/**
 * Returns a variable's value after stripping surrounding whitespace, quotes and a trailing comma. An empty
 * variable counts as unset.
 *
 * @throws RaftError `BAD_OPTION` if Node has read the secret's line as the value, or only a part of the
 *   member list
 */
export function readVariable(
  env: Environment,
  name: `RAFTBEAT_${(typeof NAMES)[number]}`,
): string | undefined {
  // The error about an invalid value would quote the secret. A data directory is valid, and may hold a store.
  if (name !== 'RAFTBEAT_DATA_DIR' && swallowedVariable(env[name])?.startsWith('RAFTBEAT_SECRET'))
    throw new RaftError(
      'BAD_OPTION',
      `${name} has the next line of the env file as its value. Remove the space after its equals sign`,
    );
  // Read RAFTBEAT_MEMBERS even if Node has misread its name: without a member list, every node would be a
  // leader. Other hidden variables stay ignored, because reading them could move the store or change the
  // secret.
  const hidden = name === 'RAFTBEAT_MEMBERS' ? hiddenVariables(env).get(name) : undefined;
  if (hidden?.isCutShort)
    throw new RaftError(
      'BAD_OPTION',
      `${name} is incomplete: Node took its first line for the value of the empty variable above it in the env file. Remove the space after that variable's equals sign, and keep the list on one line`,
    );
  return unquote((hidden?.value ?? env[name] ?? '').replace(/,\s*$/, '')) || undefined;
}

/** Returns a warning for each unknown `RAFTBEAT_` variable, and for whatever Node misread in an env file. */
export function ignoredVariables(env: Environment): readonly RaftWarning[] {
  const isKnown = (name: string): boolean =>
    [...VARIABLES, TOKEN_VARIABLE, DISABLED_VARIABLE].includes(name) || isServiceLink(name, env);
  const unknown = Object.keys(env).filter(
    (name) => name.toUpperCase().startsWith(PREFIX) && !isKnown(canonicalName(name, env).trimEnd()),
  );
  const hidden = [...hiddenVariables(env)].filter(([name]) => name !== 'RAFTBEAT_MEMBERS');
  return [
    ...unknown.map(
      (name): RaftWarning => ({
        code: 'UNKNOWN_OPTION',
        // Node 20 reads a whole line such as `RAFTBEAT_SECRET: value` as part of a name.
        message: `ignoring unknown variable ${name.replace(/([\s:]).+/s, '$1...')} (${suggest(name)})`,
      }),
    ),
    ...hidden.map(([name, { hasByteOrderMark }]) => ignored(name, whyHidden(name, hasByteOrderMark))),
    ...(hasUtf16File(env)
      ? [ignored('the env file', 'it looks like UTF-16, which Node cannot read. Save it as UTF-8')]
      : []),
    ...(isDisabled(env)
      ? [ignored(DISABLED_VARIABLE, 'it switches off only the module of raftbeat/nestjs')]
      : []),
  ];
}

export function ignored(variable: string, reason: string): RaftWarning {
  return { code: 'UNKNOWN_OPTION', message: `ignoring ${variable} because ${reason}` };
}

/** Returns `name` in upper case if `env` ignores letter case, as it does in the main thread on Windows. */
function canonicalName(name: string, env: Environment): string {
  const upper = name.toUpperCase();
  return env[upper] !== undefined && !Object.keys(env).includes(upper) ? upper : name;
}

function whyHidden(variable: string, hasByteOrderMark: boolean): string {
  const advice = hasByteOrderMark
    ? 'a byte order mark precedes it in the env file. Save the file as UTF-8 without it'
    : 'Node merged it with the text before it in the env file. Remove any indentation, trailing spaces, spaces on blank lines and stray text there';
  return variable === 'RAFTBEAT_DATA_DIR'
    ? `${advice}. Before you change the file, stop every node that uses the current data directory, and move the stores to the intended one`
    : advice;
}

function suggest(variable: string): string {
  const given = variable.slice(PREFIX.length);
  const intended = [...NAMES, 'DISABLED'].find(
    (name) => isMisspelling(given, name) || name.startsWith(given),
  );
  return intended ? `did you mean ${PREFIX}${intended}?` : `valid variables are ${VARIABLES.join(', ')}`;
}

/**
 * Whether Kubernetes set the variable. Kubernetes sets variables such as `RAFTBEAT_PORT` and
 * `RAFTBEAT_SERVICE_HOST` for a Service whose name starts with raftbeat.
 */
function isServiceLink(name: string, env: Environment): boolean {
  return `${name.replace(/_(?:SERVICE_HOST|SERVICE_PORT|PORT).*$/, '')}_SERVICE_HOST` in env;
}
