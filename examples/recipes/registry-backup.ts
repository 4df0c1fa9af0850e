/**
 * Backs up and restores the data that you have written to the registry. Both functions work on any node, but need a
 * leader, and `backUp` needs room in the registry for one small key.
 *
 * Back up from a schedule into an existing directory, and copy each file to another machine. Give each backup its
 * own name, or an empty new cluster would overwrite the last good one:
 *
 *     await schedule(raft, { name: 'backup', cron: '@hourly' }, ({ scheduledAt }) =>
 *       backUp(raft, `/var/backups/billing/registry-${scheduledAt.getTime()}.json`));
 *
 * If every store is lost, start all nodes with empty stores. Then call `restore(raft, path)` on one of them, for
 * example from an admin route. Choose the last file from before the loss, because the new cluster writes empty
 * backups. Do not restore at every start, which would undo newer writes.
 *
 * - Keep your own writers stopped until the restore has ended. It is not atomic, so repeat it if it fails.
 * - A restore overwrites the keys of the backup, and keeps all others. Each key gets a new `timestamp`.
 * - The members and the schedules' state are left out. In a new cluster, schedules start afresh and unpaused.
 * - A new cluster's fencing tokens restart at 1, so set any stored token to 0, even one in a restored value.
 */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RaftNode } from 'raftbeat';

const MARKER = 'backup/marker';
/** Restoring a schedule's old state would repeat runs. */
const SCHEDULES = 'raftbeat/schedules/';
const CATCH_UP_TIMEOUT_MS = 30_000;

/** Saves a consistent copy that has every write that was acknowledged before the call. */
export async function backUp(raft: RaftNode, path: string): Promise<void> {
  // The local copy can be stale. Writes arrive in order, so it is current once it has this one.
  const { timestamp } = await raft.publish(MARKER, true);
  const signal = AbortSignal.timeout(CATCH_UP_TIMEOUT_MS);
  while ((raft.getDatum(MARKER)?.timestamp ?? 0) < timestamp) await sleep(50, undefined, { signal });

  // There is no await between these reads, so no write can come between them.
  const keys = raft.keys().filter((key) => key !== MARKER && !key.startsWith(SCHEDULES));
  const entries = keys.map((key) => [key, raft.getDatum(key)?.value]);

  await writeFile(`${path}.tmp`, JSON.stringify(entries), { mode: 0o600, flush: true });
  await rename(`${path}.tmp`, path); // a crash must not leave half a backup
}

export async function restore(raft: RaftNode, path: string): Promise<void> {
  const entries: [key: string, value: unknown][] = JSON.parse(await readFile(path, 'utf8'));
  for (const [key, value] of entries) await raft.publish(key, value);
}
