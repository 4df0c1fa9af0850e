import type { RaftWarning } from '../runtime/health/warnings.js';
import { isMisspelling } from '../runtime/unknown-options.js';
import { markedVariables } from './byte-order-mark.js';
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
 */
export function readVariable(
  env: Environment,
  name: `RAFTBEAT_${(typeof NAMES)[number]}`,
): string | undefined {
  // Read RAFTBEAT_MEMBERS even if its name starts with a byte order mark: without a member list, every node
  // would be a leader. Other variables that start with a byte order mark stay ignored, because reading them
  // could move the store or change the secret.
  const marked = name === 'RAFTBEAT_MEMBERS' ? markedVariables(env).get(name) : undefined;
  return unquote((marked ?? env[name] ?? '').replace(/,\s*$/, '')) || undefined;
}

/**
 * Returns a warning for each unknown `RAFTBEAT_` variable, and for a variable that is ignored because its
 * name starts with a byte order mark.
 */
export function ignoredVariables(env: Environment): readonly RaftWarning[] {
  const isKnown = (name: string): boolean =>
    [...VARIABLES, TOKEN_VARIABLE, DISABLED_VARIABLE].includes(name) || isServiceLink(name, env);
  const unknown = Object.keys(env).filter((name) => name.toUpperCase().startsWith(PREFIX) && !isKnown(name));
  const marked = [...markedVariables(env).keys()].filter((name) => name !== 'RAFTBEAT_MEMBERS');
  return [
    ...unknown.map(
      (name): RaftWarning => ({
        code: 'UNKNOWN_OPTION',
        message: `ignoring unknown variable ${name} (${suggest(name)})`,
      }),
    ),
    ...marked.map((name) => ignored(name, describeMark(name))),
    ...(isDisabled(env)
      ? [ignored(DISABLED_VARIABLE, 'it switches off only the module of raftbeat/nestjs')]
      : []),
  ];
}

export function ignored(variable: string, reason: string): RaftWarning {
  return { code: 'UNKNOWN_OPTION', message: `ignoring ${variable} because ${reason}` };
}

function describeMark(variable: string): string {
  const advice = 'a byte order mark precedes it in the env file. Save the file as UTF-8 without it';
  return variable === 'RAFTBEAT_DATA_DIR'
    ? `${advice}, and move the store to that directory while the node is stopped`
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
