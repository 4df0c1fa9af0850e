// The store of `fromEnv`: where it is, and where a new one may be created.
import { readdirSync } from 'node:fs';
import { lstat, readdir, readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { RaftError } from '../core/errors.ts';
import { isSameNodeId, nodeIdKey } from '../core/node-id.ts';
import { refuseOutsideDevelopment } from '../runtime/development.ts';
import { errorField } from '../runtime/errors.ts';
import type { Stored } from '../runtime/store/store.ts';
import { FileStore } from '../stores/file/file.ts';
import { decode } from '../stores/file/state-file.ts';
import { relativePathProblems } from '../stores/paths.ts';
import type { Environment } from './parse.ts';
import { readVariable } from './variables.ts';

const DEFAULT_DIRECTORY = '.raftbeat';
const PREFIX = 'raft-';
/** A state file is smaller than this. The limit keeps a snapshot or an archive from being read. */
const MAX_STATE_BYTES = 16 * 1024;

export function readDataDirectory(env: Environment): string {
  const directory = readVariable(env, 'RAFTBEAT_DATA_DIR') ?? DEFAULT_DIRECTORY;
  // Expand `~` here, because a value from a .env file or a systemd unit does not pass through a shell.
  return directory.replace(/^~(?=$|[/\\])/, () => homedir());
}

/** Returns the problem with a data directory that is relative, as the default is. */
export function dataDirectoryProblems(env: Environment): readonly string[] {
  const setting = { name: 'RAFTBEAT_DATA_DIR', example: '/var/lib/my-service', hasStore };
  return relativePathProblems(readDataDirectory(env), setting);
}

function hasStore(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => name.startsWith(PREFIX));
  } catch {
    return false;
  }
}

interface Placement {
  readonly directory: string;
  readonly ip: string;
  /** The configured ids. Empty for a node that joins a running cluster. */
  readonly members: readonly string[];
}

/**
 * A file store that, outside development, is not created where its absence is probably a mistake. The error
 * never advises moving files: after a restart with stale variables, a second move would overwrite the real store.
 */
export class EnvStore extends FileStore {
  readonly #placement: Placement;

  constructor(placement: Placement) {
    super(join(placement.directory, fileNameOf(placement.ip)));
    this.#placement = placement;
  }

  /** @throws RaftError `BAD_OPTION` before anything is written, or an error of `FileStore` */
  override async open(ip: string, lost?: (error: RaftError) => void): Promise<Stored | null> {
    const problem = (await isMissing(this.path)) ? await this.#whyNotHere() : null;
    if (problem !== null) refuseOutsideDevelopment(problem);
    return super.open(ip, lost);
  }

  async #whyNotHere(): Promise<string | null> {
    const { ip, members } = this.#placement;
    // A joining node knows no members, and cannot start a cluster of its own.
    const owners = members.length === 0 ? [] : await ownersIn(dirname(this.path));
    if (owners.length === 0 || owners.some((owner) => members.some((id) => isSameNodeId(id, owner))))
      return null;
    return (
      `"${dirname(this.path)}" has no store for "${ip}", only for ids that are not members: "${owners.join('", "')}". A changed port or name would start an empty cluster. ` +
      'If that change was a mistake, restore the old ids in RAFTBEAT_MEMBERS. If this node is meant to start empty, set RAFTBEAT_DATA_DIR to the absolute path of a new directory'
    );
  }
}

/**
 * The file is named after the node, so that pm2 workers can share a directory. Changing the naming scheme would
 * orphan existing stores.
 */
function fileNameOf(ip: string): string {
  return PREFIX + nodeIdKey(ip).replace(/[^\p{L}\d.-]/gu, '_');
}

/** Any other error is left for the store to report. */
function isMissing(path: string): Promise<boolean> {
  return lstat(path).then(
    () => false,
    (error: unknown) => errorField(error, 'code') === 'ENOENT',
  );
}

/** Returns the ids of the nodes that `fromEnv` has given a store in `directory`. */
async function ownersIn(directory: string): Promise<readonly string[]> {
  const owners: string[] = [];
  for (const name of (await readdir(directory).catch(() => [])).sort()) {
    const owner = name.startsWith(PREFIX) ? await ownerOf(join(directory, name)).catch(() => null) : null;
    // Under any other name, the file is a copy or an unfinished write.
    if (owner !== null && fileNameOf(owner).normalize() === name.normalize()) owners.push(owner);
  }
  return owners;
}

async function ownerOf(path: string): Promise<string | null> {
  const stats = await lstat(path);
  return stats.isFile() && stats.size <= MAX_STATE_BYTES
    ? decode(await readFile(path, 'utf8'), path).ip
    : null;
}
