import type { RaftWarning } from '../runtime/health/warnings.ts';
import { isMisspelling } from '../runtime/options/unknown-options.ts';
import { type Environment, unquote } from './parse.ts';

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
  return unquote((env[name] ?? '').replace(/,\s*$/, '')) || undefined;
}

/** Returns a warning for each `RAFTBEAT_` variable that `fromEnv` does not read. */
export function ignoredVariables(env: Environment): readonly RaftWarning[] {
  const isKnown = (name: string): boolean =>
    [...VARIABLES, TOKEN_VARIABLE, DISABLED_VARIABLE].includes(name) || isServiceLink(name, env);
  const unknown = Object.keys(env).filter(
    (name) => name.toUpperCase().startsWith(PREFIX) && !isKnown(canonicalName(name, env).trimEnd()),
  );
  return [
    ...unknown.map(
      (name): RaftWarning => ({
        code: 'UNKNOWN_OPTION',
        // A misread line of an env file, such as `RAFTBEAT_SECRET: value`, can put a secret into a name.
        message: `ignoring unknown variable ${name.replace(/([\s:]).+/s, '$1...')} (${suggest(name)})`,
      }),
    ),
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
