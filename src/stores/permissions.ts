// Who may read a store. The registry can hold private data, so only the store's user has access. Windows
// ignores the modes.
import { lstat } from 'node:fs/promises';

export const FILE_MODE = 0o600;
export const DIRECTORY_MODE = 0o700;

/** The user and group that a new file is given to. Null leaves it with the process that creates it. */
export type FileUser = { readonly uid: number; readonly gid: number } | null;

/**
 * Returns the user of the store at `path`, if root is opening another user's store, as it may for a recovery.
 * The service could not read the files that root leaves behind.
 */
export async function userToKeep(path: string): Promise<FileUser> {
  if (process.geteuid?.() !== 0) return null;
  const stats = await lstat(path).catch(() => null);
  return stats === null || stats.uid === 0 ? null : { uid: stats.uid, gid: stats.gid };
}
