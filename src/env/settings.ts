// Turns environment variables into the options of a node.

import { homedir } from 'node:os';
import { join } from 'node:path';
import { RaftError } from '../core/errors.js';
import { type Member, Membership } from '../core/membership.js';
import { nodeIdKey } from '../core/node-id.js';
import type { RaftNodeOptions } from '../node/options.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import { FileStore } from '../stores/file/file.js';
import { findOwnAddress, memberWithoutScheme, withoutScheme } from './address.js';
import { dataDirectoryWarnings, defaultDirectoryWarning, memberListWarnings } from './mistakes.js';
import type { EnvOptions } from './options.js';
import { type Environment, idOf, parseDuration, parseMembers } from './parse.js';
import { newTransport, ownTransportWarnings } from './transport.js';
import { readVariable } from './variables.js';

type Members = readonly (string | Member)[];

export interface Settings {
  readonly options: RaftNodeOptions;
  readonly warnings: readonly RaftWarning[];
  /** The warning to emit if the store turns out to be empty. */
  readonly emptyStoreWarning: RaftWarning | null;
}

/** The id of a single node that has no address, and therefore opens no port. */
const SINGLE_NODE_ID = 'local';

const DEFAULT_DIRECTORY = '.raftbeat';

const ENV_FILE_REMEDY = 'If the list is in a .env file, start Node with --env-file=.env (see frameworks.md)';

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
  const address = given.ip ?? readAddress(env, members);
  const ip = address ?? SINGLE_NODE_ID;
  const isAlone = members === undefined || ids.length === 1;
  const isPlainName = typeof given.ip === 'string' && !given.ip.includes(':') && !http?.address;
  const needsPort = address !== undefined && !(isAlone && isPlainName);
  const created = !given.transport && needsPort ? newTransport(env, envOptions, ip, ids) : null;
  const chosenDirectory = readDataDirectory(env);
  const directory = chosenDirectory ?? DEFAULT_DIRECTORY;
  const hasTimeout = given.leaderTimeoutMs !== undefined || given.preset !== undefined;
  const timeout = hasTimeout ? undefined : readVariable(env, 'RAFTBEAT_TIMEOUT_MS');
  const options: RaftNodeOptions = {
    ...given,
    ...(created && { transport: created.transport }),
    ...(timeout && { leaderTimeoutMs: parseDuration('RAFTBEAT_TIMEOUT_MS', timeout, 10) }),
    ip,
    members: members ?? [ip],
    store: given.store ?? newStore(directory, ip),
    preset: given.preset ?? 'service',
    stopOnSignals: given.stopOnSignals ?? true,
  };
  const warnings = [
    ...(given.transport ? ownTransportWarnings(env, given.transport) : (created?.warnings ?? [])),
    ...(given.store ? [] : dataDirectoryWarnings(directory)),
    ...(given.members ? [] : memberListWarnings(env)),
    ...(members === undefined ? [SINGLE_NODE] : []),
  ];
  const mayLoseStore = isProduction(env) && chosenDirectory === undefined && !given.store;
  return { options, warnings, emptyStoreWarning: mayLoseStore ? defaultDirectoryWarning(directory) : null };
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
  if (members.length > 0 || (canJoin && text.startsWith('['))) return members;
  if (!isProduction(env)) return undefined;
  throw new RaftError(
    'BAD_OPTION',
    `RAFTBEAT_MEMBERS is required in process.env when NODE_ENV is production: without it, every instance would be a leader. List all instances as host:port, separated by commas. ${ENV_FILE_REMEDY}`,
  );
}

function isProduction(env: Environment): boolean {
  return /^\W*production\W*$/i.test(env['NODE_ENV'] ?? '');
}

function readAddress(env: Environment, members: Members | undefined): string | undefined {
  const text = readVariable(env, 'RAFTBEAT_ADDRESS');
  const address = text && withoutScheme(text);
  if (members === undefined) return address;
  if (members.length > 0) return findOwnAddress(members.map(idOf), address, env);
  if (address !== undefined) return address;
  throw new RaftError('BAD_OPTION', 'RAFTBEAT_ADDRESS is required for a node that joins a running cluster');
}

function readDataDirectory(env: Environment): string | undefined {
  // Expand `~` here, because a value from a .env file or a systemd unit does not pass through a shell.
  return readVariable(env, 'RAFTBEAT_DATA_DIR')?.replace(/^~(?=$|[/\\])/, () => homedir());
}

/**
 * Creates the file store. The file is named after the node, so that pm2 workers can share a directory.
 * Changing the naming scheme would orphan existing stores.
 */
function newStore(directory: string, ip: string): FileStore {
  return new FileStore(join(directory, `raft-${nodeIdKey(ip).replace(/[^\p{L}\d.-]/gu, '_')}`));
}
