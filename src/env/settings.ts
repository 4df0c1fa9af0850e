// Turns environment variables into the options of a node.

import { RaftError } from '../core/errors.ts';
import { type Member, Membership } from '../core/membership.ts';
import { nodeIdKey } from '../core/node-id.ts';
import type { RaftNodeOptions } from '../node/options.ts';
import { isDevelopment, refuseOutsideDevelopment } from '../runtime/development.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import { findOwnAddress, memberWithoutScheme, withoutScheme } from './address.ts';
import { dataDirectoryProblems, EnvStore, readDataDirectory } from './env-store.ts';
import { dataDirectoryWarnings } from './mistakes.ts';
import type { EnvOptions } from './options.ts';
import { type Environment, idOf, parseDuration, parseMembers } from './parse.ts';
import { memberEndpoints, newTransport, ownTransportWarnings, secretProblems } from './transport.ts';
import { readVariable } from './variables.ts';

type Members = readonly (string | Member)[];

export interface Settings {
  readonly options: RaftNodeOptions;
  readonly warnings: readonly RaftWarning[];
  /** Whether the member list is missing or `local`. */
  readonly isLocal: boolean;
}

/** The id of a single node that has no address, and therefore opens no port. It is also a valid member list. */
const SINGLE_NODE_ID = 'local';

const ENV_FILE_REMEDY = 'If the list is in a .env file, start Node with --env-file=.env (see frameworks.md)';

const NO_MEMBERS =
  'RAFTBEAT_MEMBERS is required in process.env: without it, every instance would be a leader. ' +
  `List all instances as host:port, separated by commas, or set it to "${SINGLE_NODE_ID}" if only one process ever runs. ` +
  `Unless its host name or IP address identifies an instance in the list, also set its RAFTBEAT_ADDRESS. ${ENV_FILE_REMEDY}`;

const UNLESS_LOCAL = ` unless RAFTBEAT_MEMBERS is "${SINGLE_NODE_ID}"`;

const SINGLE_NODE: RaftWarning = {
  code: 'NO_MEMBERS',
  message: `RAFTBEAT_MEMBERS is not set in process.env; running as a single node, which is always the leader. ${ENV_FILE_REMEDY}`,
};

/**
 * Combines the environment with the options. A variable is not read if an option overrides it.
 * @throws RaftError `BAD_OPTION` naming the variable
 */
export function readSettings(env: Environment, envOptions: EnvOptions): Settings {
  const { http, ...given } = envOptions;
  const members = given.members ?? readMembers(env, Boolean(given.registry));
  const ids = members === undefined ? [] : Membership.of(members).ips;
  const isLocal = members === undefined || (ids.length === 1 && ids[0] === SINGLE_NODE_ID);
  const isAlone = members === undefined || ids.length === 1;
  const isPlainName = typeof given.ip === 'string' && !given.ip.includes(':') && !http?.address;
  const mayListen = !given.transport && !(isAlone && isPlainName);
  const findAddress = (): string | undefined => {
    // No address is in a malformed list, so check the list first, or the error would blame the address.
    if (mayListen && !isLocal) memberEndpoints(envOptions, ids);
    return given.ip ?? readAddress(env, members, isLocal);
  };
  const needsSecret = mayListen && (members === undefined || !isLocal || given.ip !== undefined);
  refuseAllAtOnce([
    () => (members === undefined ? [NO_MEMBERS] : []),
    () => {
      findAddress();
      return [];
    },
    () => (needsSecret ? secretProblems(env, envOptions, members === undefined ? UNLESS_LOCAL : '') : []),
    () => (given.store ? [] : dataDirectoryProblems(env)),
  ]);
  const address = findAddress();
  const ip = address ?? SINGLE_NODE_ID;
  const created = mayListen && address !== undefined ? newTransport(env, envOptions, ip, ids) : null;
  const directory = readDataDirectory(env);
  const hasTimeout = given.leaderTimeoutMs !== undefined || given.preset !== undefined;
  const timeout = hasTimeout ? undefined : readVariable(env, 'RAFTBEAT_TIMEOUT_MS');
  const options: RaftNodeOptions = {
    ...given,
    ...(created && { transport: created.transport }),
    ...(timeout && { leaderTimeoutMs: parseDuration('RAFTBEAT_TIMEOUT_MS', timeout, 10) }),
    ip,
    members: members ?? [ip],
    store: given.store ?? new EnvStore({ directory, ip, members: members === undefined ? [ip] : ids }),
    preset: given.preset ?? 'service',
    stopOnSignals: given.stopOnSignals ?? true,
  };
  const warnings = [
    ...(given.transport ? ownTransportWarnings(env, given.transport) : (created?.warnings ?? [])),
    ...(given.store ? [] : dataDirectoryWarnings(directory)),
    ...(members === undefined ? [SINGLE_NODE] : []),
  ];
  return { options, warnings, isLocal };
}

/**
 * Outside development, runs every check, and names all the problems in one error.
 *
 * @param checks each returns what only development allows, and throws what is never allowed
 * @throws RaftError `BAD_OPTION`
 */
function refuseAllAtOnce(checks: readonly (() => readonly string[])[]): void {
  if (isDevelopment()) return;
  const errors: RaftError[] = [];
  const problems = checks.flatMap((check) => {
    try {
      return check();
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      errors.push(error);
      return error.message;
    }
  });
  if (problems.length === 1 && errors.length === 1) throw errors[0];
  refuseOutsideDevelopment(...problems);
}

/**
 * Returns the members, or undefined if the node runs alone. With a registry, an explicit `[]` means that the
 * node will join a running cluster.
 */
function readMembers(env: Environment, canJoin: boolean): Members | undefined {
  const text = readVariable(env, 'RAFTBEAT_MEMBERS') ?? '';
  const members = parseMembers('RAFTBEAT_MEMBERS', text).map(memberWithoutScheme);
  const ids = members.map(idOf);
  const keys = ids.map(nodeIdKey);
  const repeated = ids.find((id, at) => keys.indexOf(nodeIdKey(id)) !== at);
  if (repeated !== undefined) throw new RaftError('BAD_OPTION', `RAFTBEAT_MEMBERS lists "${repeated}" twice`);
  return members.length > 0 || (canJoin && text.startsWith('[')) ? members : undefined;
}

function readAddress(env: Environment, members: Members | undefined, isLocal: boolean): string | undefined {
  const text = readVariable(env, 'RAFTBEAT_ADDRESS');
  const address = text && withoutScheme(text);
  if (members === undefined) return address;
  if (isLocal) {
    if (address === undefined || address === SINGLE_NODE_ID) return undefined;
    throw new RaftError(
      'BAD_OPTION',
      `RAFTBEAT_ADDRESS is set, but the member "${SINGLE_NODE_ID}" has no address. To run a single node at that address, list the address in RAFTBEAT_MEMBERS instead`,
    );
  }
  if (members.length > 0) return findOwnAddress(members.map(idOf), address, env);
  if (address !== undefined) return address;
  throw new RaftError('BAD_OPTION', 'RAFTBEAT_ADDRESS is required for a node that joins a running cluster');
}
