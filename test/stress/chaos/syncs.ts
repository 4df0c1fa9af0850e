import { open } from 'node:fs/promises';

/** Has the syncs of all files of this process fail while `fail` is true, and writes, which may be durable at once, after they are done. */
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
