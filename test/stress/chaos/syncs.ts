import { open } from 'node:fs/promises';

/**
 * While `fail` is true, every sync in this process fails. Writes, which may use O_DSYNC, fail after taking
 * effect.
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
