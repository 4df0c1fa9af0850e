import { open } from 'node:fs/promises';

/**
 * Patches Node's file handles, so that every sync in this process fails while `fail` is true. Writes fail
 * too, because a write with O_DSYNC includes a sync. A failing write still takes effect before it throws.
 */
export async function breakableSyncs(): Promise<{ fail: boolean }> {
  const syncs = { fail: false };
  const file = await open('/dev/null');
  const files = Object.getPrototypeOf(file);
  await file.close();
  for (const name of ['sync', 'datasync', 'write']) {
    const original: (...args: unknown[]) => Promise<unknown> = files[name];
    files[name] = async function failing(...args: unknown[]): Promise<unknown> {
      const result = await original.apply(this, args);
      if (!syncs.fail) return result;
      throw Object.assign(new Error('EIO: i/o error, fsync'), { code: 'EIO' });
    };
  }
  return syncs;
}
