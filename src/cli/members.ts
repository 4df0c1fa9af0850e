import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { RaftError } from '../core/errors.ts';
import { MAX_PRIORITY } from '../core/membership.ts';
import type { MembersRequest } from '../core/messages.ts';
import { unelectableWarning } from '../node/registry/registry-warnings.ts';
import { decodeVotingStatus } from '../wire/voting-status.ts';
import { type Address, readAddress } from './address.ts';
import { fetchState, fetchView, sendAdminCommand } from './client.ts';
import { type Command, isUsageError, usageError } from './command.ts';
import {
  CLIENT_FLAGS,
  CLIENT_HELP,
  type ClientOptions,
  readAdminOptions,
  readClientOptions,
  SECRET_FILE_HELP,
  SECRET_HELP,
} from './options.ts';
import { tableOf } from './table.ts';

const CHANGES = {
  add: { action: 'addPeer', done: 'was added as an observer; promote it to make it a voter' },
  promote: { action: 'promote', done: 'is now a voter' },
  remove: { action: 'removePeer', done: 'was removed; you can now stop it' },
} as const satisfies Readonly<Record<string, { action: MembersRequest['action']; done: string }>>;

/** Transient errors that guarantee the change was not applied. */
const RETRYABLE: ReadonlySet<string> = new Set(['BUSY', 'NO_LEADER', 'NOT_LEADER']);
const POLL_MS = 200;

const OPTIONS = {
  ...CLIENT_FLAGS,
  'secret-file': { type: 'string' },
  list: { type: 'boolean', default: false },
  add: { type: 'string', multiple: true },
  priority: { type: 'string' },
  promote: { type: 'string', multiple: true },
  remove: { type: 'string', multiple: true },
} as const;

export const members: Command = {
  usage: 'members URL',
  summary: 'Lists the members, or adds, promotes or removes one in a cluster with a registry.',
  details: `URL is the address of any member, as for \`raftbeat state\`.
${SECRET_HELP}

  --list            list the members with their roles and priorities; needs no registry
  --add ID          add a running node as an observer, which replicates the data but does not vote
  --priority N      with --add, the node's election priority; 0 never leads (default: 1)
  --promote ID      make an observer a voter once it has caught up
  --remove ID       remove a member; it need not be running
${SECRET_FILE_HELP}
${CLIENT_HELP}

Changes are retried until --timeout while a node is starting or catching up, or there is no leader.

Exit codes: 0: the members were listed or the change was committed; 1: the command failed or its outcome is unknown;
2: usage error.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const [url, more] = positionals;
    if (url === undefined || more !== undefined)
      throw usageError("members: expected one URL (any member's address)");
    const priority = readPriority(values);
    if (values.list) {
      if (values.add ?? values.promote ?? values.remove)
        throw usageError('members: --list cannot be combined with a change');
      await list(readAddress(url), readClientOptions(values), values.json);
      return 0;
    }
    const clientOptions = readAdminOptions(values);
    const { name, ip } = readChange(values);
    const { action, done } = CHANGES[name];
    const address = readAddress(url);
    const command = { type: 'members', action, ip, ...(priority === undefined ? {} : { priority }) } as const;
    await change(address, clientOptions, command);
    if (name === 'remove') await warnIfUnelectable(address, clientOptions, ip);
    console.log(values.json ? JSON.stringify({ [name]: ip }) : `${ip} ${done}`);
    return 0;
  },
};

async function list(address: Address, clientOptions: ClientOptions, asJson: boolean): Promise<void> {
  const { members } = decodeVotingStatus(await fetchState(address, clientOptions));
  const rows = members.map(({ ip, priority, observer }) => [
    ip,
    observer ? 'observer' : 'voter',
    `${priority}`,
  ]);
  if (asJson) console.log(JSON.stringify({ members }));
  else process.stdout.write(tableOf([['member', 'role', 'priority'], ...rows]));
}

async function change(
  address: Address,
  clientOptions: ClientOptions,
  command: MembersRequest & { readonly type: 'members' },
): Promise<void> {
  const end = performance.now() + clientOptions.timeoutMs;
  const mayPass = (error: unknown): boolean => !isUsageError(error);
  // Retry this read after any other error, because the node may still be starting and a read changes nothing.
  const { ip } = await retryUntil(end, mayPass, () => fetchView(address, clientOptions));
  await retryUntil(end, isSafeToRetry, () => sendAdminCommand(address, clientOptions, ip, command));
}

/**
 * Warns if a removal has left no voter that can become the leader. A failed query is ignored, because the
 * removal is already committed.
 */
async function warnIfUnelectable(
  address: Address,
  clientOptions: ClientOptions,
  removed: string,
): Promise<void> {
  const status = await fetchState(address, clientOptions)
    .then(decodeVotingStatus)
    .catch(() => null);
  const warning = status && unelectableWarning(status.members, removed);
  if (warning) console.error(`raftbeat: warning: ${warning.message}`);
}

/** Calls `act`, and retries it after each retryable error until the time `end`. */
async function retryUntil<T>(
  end: number,
  isRetryable: (error: unknown) => boolean,
  act: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await act();
    } catch (error) {
      if (!isRetryable(error) || performance.now() > end) throw error;
      await delay(POLL_MS);
    }
  }
}

/** Whether the error is transient and the change was definitely not applied. */
function isSafeToRetry(error: unknown): boolean {
  if (!(error instanceof RaftError)) return false;
  // An UNREACHABLE error without an `ip` is a reply from the member that the CLI contacted. The error means
  // that this member could not reach the new node.
  return RETRYABLE.has(error.code) || (error.code === 'UNREACHABLE' && error.ip === undefined);
}

function readChange(values: Partial<Record<keyof typeof CHANGES, string[]>>) {
  const names = Object.keys(CHANGES) as (keyof typeof CHANGES)[];
  const [change, more] = names.flatMap((name) => (values[name] ?? []).map((ip) => ({ name, ip })));
  if (change === undefined || more !== undefined)
    throw usageError(
      'members: expected --list or exactly one of --add, --promote and --remove; ' +
        'change one member at a time',
    );
  return change;
}

function readPriority({ add, priority }: { add?: string[]; priority?: string }): number | undefined {
  if (priority === undefined) return undefined;
  if (add === undefined) throw usageError('members: --priority requires --add');
  if (!/^\d+$/.test(priority) || Number(priority) > MAX_PRIORITY)
    throw usageError(`members: --priority must be an integer from 0 to ${MAX_PRIORITY}, got '${priority}'`);
  return Number(priority);
}
