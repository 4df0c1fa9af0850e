import type { RaftWarning } from '../runtime/health/warnings.js';
import { isMisspelling } from '../runtime/unknown-options.js';
import { type Environment, secretVariables, unquote } from './parse.js';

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

/** Returns a variable without surrounding whitespace and quotes or a trailing comma. An empty variable counts as unset. */
export function readVariable(
  env: Environment,
  name: `RAFTBEAT_${(typeof NAMES)[number]}`,
): string | undefined {
  return unquote((env[name] ?? '').replace(/,\s*$/, '')) || undefined;
}

/** Returns a warning for each `RAFTBEAT_` variable that has no effect. */
export function ignoredVariables(env: Environment): readonly RaftWarning[] {
  const unknown = Object.keys(env).filter(
    (name) => name.toUpperCase().startsWith(PREFIX) && !VARIABLES.includes(name) && !isServiceLink(name, env),
  );
  const [used, ...shadowed] = secretVariables(env);
  return [
    ...unknown.map((name) => `ignoring unknown variable ${name} (${suggest(name)})`),
    ...shadowed.map((name) => `ignoring ${name} because ${used} is also set`),
  ].map((message) => ({ code: 'UNKNOWN_OPTION', message }));
}

function suggest(variable: string): string {
  const given = variable.slice(PREFIX.length);
  const intended = NAMES.find((name) => isMisspelling(given, name) || name.startsWith(given));
  return intended ? `did you mean ${PREFIX}${intended}?` : `valid variables are ${VARIABLES.join(', ')}`;
}

/** Kubernetes sets variables such as `RAFTBEAT_PORT` and `RAFTBEAT_SERVICE_HOST` for a Service whose name starts with raftbeat. */
function isServiceLink(name: string, env: Environment): boolean {
  return `${name.replace(/_(?:SERVICE_HOST|SERVICE_PORT|PORT).*$/, '')}_SERVICE_HOST` in env;
}
