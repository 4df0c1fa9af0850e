import { fdatasync, fsync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { promisify } from 'node:util';
import { textOf } from '../../core/errors.ts';

/**
 * Flushes a file or directory to disk. The file handles of Yarn Plug'n'Play implement neither method, so the
 * same system call is then made with the descriptor.
 */
export async function syncFile(file: FileHandle, method: 'sync' | 'datasync' = 'sync'): Promise<void> {
  try {
    await file[method]();
  } catch (error) {
    // Never repeat a sync that failed: the second call can succeed even though the data was lost.
    if (!textOf(error).includes('Method not implemented')) throw error;
    await promisify(method === 'sync' ? fsync : fdatasync)(file.fd);
  }
}
