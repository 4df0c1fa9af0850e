import { constants } from 'node:fs';
import { basename } from 'node:path';
import type { DiskStep } from './images.ts';

type FileSystem = typeof import('node:fs/promises');

interface Disk {
  /**
   * Called with each disk operation, usually after the operation is done. If this callback throws, the store
   * gets the error.
   */
  note: ((step: DiskStep) => void) | null;
  /** Limits each append, to simulate short writes. */
  bytesAtOnce: number;
  files: number;
}

/** Lets a test observe the store's file operations and inject faults. */
export const disk: Disk = { note: null, bytesAtOnce: Number.POSITIVE_INFINITY, files: 0 };

/**
 * Wraps `real` to record each operation. Syncs are recorded but skipped, because `DiskModel`
 * simulates their effect.
 *
 * @param isOfStore whether a file belongs to the store; any other synced path is treated as its
 * directory
 */
export function recorded(real: FileSystem, isOfStore: (name: string) => boolean): FileSystem {
  const note = (step: DiskStep): void => disk.note?.(step);
  const opened = new Map<number, string>();
  const open = async (path: string, flags: string | number): Promise<object> => {
    const file = ++disk.files;
    const isDurable = typeof flags === 'number' && (flags & constants.O_DSYNC) !== 0;
    const writes = typeof flags === 'string' || (flags & constants.O_WRONLY) !== 0;
    const truncates = flags === 'w' || (Number(flags) & constants.O_TRUNC) !== 0;
    if (writes) note({ type: 'open', file, name: basename(path), truncates, isDurable });
    const handle = await real.open(path, flags);
    opened.set(file, path);
    return {
      readFile: () => handle.readFile(),
      read: (...args: Parameters<typeof handle.read>) => handle.read(...args),
      writeFile: async (bytes: string | Buffer) => {
        await handle.writeFile(bytes);
        note({ type: 'write', file, bytes: Buffer.from(bytes) });
      },
      write: async (bytes: Buffer, offset: number, length: number, position: number) => {
        const written = await handle.write(bytes, offset, Math.min(length, disk.bytesAtOnce), position);
        const taken = bytes.subarray(offset, offset + written.bytesWritten);
        note({ type: 'write', file, position, bytes: Buffer.from(taken) });
        return written;
      },
      sync: async () => {
        if (isOfStore(basename(path))) note({ type: 'sync', file });
        else note({ type: 'syncDirectory' });
      },
      datasync: async () => note({ type: 'sync', file }),
      close: () => handle.close().then(() => opened.delete(file)),
    };
  };
  const rename: FileSystem['rename'] = async (from, to) => {
    // Reject a rename over an open file, as Windows does.
    if ([...opened.values()].includes(String(to))) throw new Error(`EPERM: ${to} is open`);
    await real.rename(from, to);
    note({ type: 'rename', from: basename(String(from)), to: basename(String(to)) });
  };
  const rm: FileSystem['rm'] = async (path, options) => {
    await real.rm(path, options);
    if (!basename(String(path)).includes('.lock')) note({ type: 'remove', name: basename(String(path)) });
  };
  return { ...real, open: open as unknown as FileSystem['open'], rename, rm };
}
