// Creates the HTTP transport from the environment and the `http` option.

import { RaftError } from '../core/errors.ts';
import { BUS_LINK } from '../runtime/health/bus-link.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import { placeholderProblems, refusePlaceholders } from '../runtime/options/secret-mistakes.ts';
import type { Transport } from '../runtime/transport.ts';
import { admitsAnyone, isUnauthenticated } from '../transports/http/exposure.ts';
import { HttpTransport } from '../transports/http/http.ts';
import { checkBind } from '../transports/http/mistakes.ts';
import type { HttpTransportOptions } from '../transports/http/options.ts';
import { type Endpoint, isLoopback } from '../transports/shared/endpoint.ts';
import { GOOD_SECRET, withOptOut } from '../transports/shared/secret.ts';
import { SECRET_WARNINGS } from '../transports/shared/secret-warnings.ts';
import { parseBind, resolveBind, toEndpoint } from './address.ts';
import { secretWarnings } from './mistakes.ts';
import type { EnvOptions } from './options.ts';
import { type Environment, readSecrets, secretVariables } from './parse.ts';
import { ignored, readVariable } from './variables.ts';

const GIVE_SECRET = `Give every node ${GOOD_SECRET}`;

/**
 * Returns the problem with the secret of the transport that `fromEnv` is about to create. The transport would
 * refuse too, but its error names an option instead of the variable.
 *
 * @param condition when the secret is required, if that is not known yet
 * @throws RaftError `BAD_OPTION` if the secret is invalid
 */
export function secretProblems(
  env: Environment,
  { http = {} }: EnvOptions,
  condition: string,
): readonly string[] {
  if (http.secret !== undefined) return [];
  const [name] = secretVariables(env);
  if (name !== undefined) return placeholderProblems(name, readSecrets(env) ?? [], GIVE_SECRET);
  if (!admitsAnyone(http) || http.unauthenticated === true) return [];
  const problem = `RAFTBEAT_SECRET is required${condition}, because any client that reaches the port could otherwise act as a cluster member. ${GIVE_SECRET}`;
  return [withOptOut(problem, 'http: { unauthenticated: true }')];
}

/**
 * Parses the members' addresses. There are none if `http.address` resolves the node ids.
 *
 * @throws RaftError `BAD_OPTION`
 */
export function memberEndpoints({ http, members }: EnvOptions, ids: readonly string[]): readonly Endpoint[] {
  if (http?.address !== undefined) return [];
  return ids.map((id) => toEndpoint(members ? 'members' : 'RAFTBEAT_MEMBERS', id));
}

/**
 * Creates the transport, and returns it together with any configuration warnings.
 *
 * @param members all node ids
 * @throws RaftError `BAD_OPTION`
 */
export function newTransport(
  env: Environment,
  given: EnvOptions,
  ip: string,
  members: readonly string[],
): { readonly transport: HttpTransport; readonly warnings: readonly RaftWarning[] } {
  const { http = {} } = given;
  const peers = memberEndpoints(given, members);
  const own =
    http.address !== undefined ? null : toEndpoint(given.ip === undefined ? 'RAFTBEAT_ADDRESS' : 'ip', ip);
  // Merging it with RAFTBEAT_BIND would hide a value that is not an object from the transport.
  checkBind(http.bind);
  const warnings: RaftWarning[] = [];
  const options: { -readonly [Key in keyof HttpTransportOptions]: HttpTransportOptions[Key] } = { ...http };

  const bind = readVariable(env, 'RAFTBEAT_BIND');
  if (http.server === undefined)
    options.bind = { ...(own === null ? parseBind(bind) : resolveBind(own, bind)), ...http.bind };
  else if (bind !== undefined)
    warnings.push(ignored('RAFTBEAT_BIND', "the node shares the application's server"));

  const secrets = http.secret === undefined ? readSecrets(env) : undefined;
  if (secrets !== undefined) {
    options.secret = secrets;
    warnings.push(...secretVariableWarnings(env, secrets));
  } else if (!SECRET_WARNINGS.has(Object(http.secret))) {
    // A list from `secretsFromEnv()` does use the variables, and the transport emits its warnings.
    warnings.push(...secretVariables(env).map((name) => ignored(name, 'http.secret is set')));
  }
  const transport = new HttpTransport(options);
  requireLoopback(options, own === null ? null : [own, ...peers]);
  return { transport, warnings };
}

/**
 * Warns about likely mistakes in the `secrets` that were read from `env`, and about the variables they override.
 *
 * @throws RaftError `BAD_OPTION` outside development, if a secret is a placeholder
 */
export function secretVariableWarnings(env: Environment, secrets: readonly string[]): readonly RaftWarning[] {
  const [used = '', ...shadowed] = secretVariables(env);
  refusePlaceholders(used, secrets, GIVE_SECRET);
  return [...shadowed.map((name) => ignored(name, `${used} is also set`)), ...secretWarnings(used, secrets)];
}

/**
 * Even in development, a node without authentication must not be reachable beyond loopback.
 *
 * @param endpoints the members' addresses, or null if `http.address` resolves them
 */
function requireLoopback(options: HttpTransportOptions, endpoints: readonly Endpoint[] | null): void {
  const { bind, unauthenticated } = options;
  if (unauthenticated === true || !isUnauthenticated(options)) return;
  const hosts = [...(endpoints ?? []).map(({ host }) => host), bind?.host];
  const exposed = hosts.find((host) => host !== undefined && !isLoopback(host));
  if (exposed === undefined && (endpoints !== null || bind?.host !== undefined)) return;
  const reason =
    exposed === undefined ? 'http.address may return any address' : `"${exposed}" is not a loopback address`;
  throw new RaftError(
    'BAD_OPTION',
    `RAFTBEAT_SECRET is required because ${reason}. Give every node ${GOOD_SECRET}`,
  );
}

/**
 * Warns about secret variables that may not reach a transport that the application created. `fromEnv` never
 * applies them, because the transport may have a secret of its own, or be of a kind that takes none.
 */
export function ownTransportWarnings(env: Environment, transport: Transport): readonly RaftWarning[] {
  const bus = BUS_LINK.of(transport);
  if (bus !== undefined) return bus.hasSecret ? [] : unusedSecretWarnings(env);
  if (!secretVariables(env).includes('RAFTBEAT_SECRETS')) return [];
  const message =
    'fromEnv does not pass RAFTBEAT_SECRETS to a transport that the application created, which keeps the secret that it was given. ' +
    'For HTTP, replace the transport option with the http option, without its secret';
  return [{ code: 'UNKNOWN_OPTION', message }];
}

function unusedSecretWarnings(env: Environment): readonly RaftWarning[] {
  const [name] = secretVariables(env);
  if (name === undefined) return [];
  const message =
    `${name} is set, but the transport has no secret, so anyone who can publish on the bus can act as a cluster member. ` +
    "Pass secret: secretsFromEnv() to the transport, starting with unsigned: 'send' in a running cluster";
  return [{ code: 'NO_AUTHENTICATION', message }];
}
