import { access, mkdir, readdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { run } from './commands.ts';

const SIZE = '16M';
/** A file that fills the rest of the disk. */
const FILLER = 'filler';

/** A small file system, which can fill up, fail, turn read-only, and lose its power. */
export class Disk {
  readonly path: string;
  readonly #image: string;
  /** Whether the file system is healthy. It may still be full. */
  isHealthy = true;

  constructor(path: string) {
    this.path = path;
    this.#image = `${path}.img`;
  }

  async make(): Promise<void> {
    await mkdir(this.path);
    await run('truncate', '--size', SIZE, this.#image);
    await run('mkfs.ext4', '-q', '-m', '0', this.#image);
    await this.#mount();
  }

  async fill(): Promise<void> {
    const [, free = '0'] = (await run('df', '--output=avail', '--block-size=1', this.path)).split('\n');
    await run('fallocate', '--length', free.trim(), join(this.path, FILLER)).catch(() => {});
    await run('dd', 'if=/dev/zero', `of=${join(this.path, FILLER)}-2`, 'bs=512').catch(() => {});
  }

  async empty(): Promise<void> {
    for (const name of [FILLER, `${FILLER}-2`]) await rm(join(this.path, name), { force: true });
  }

  /** Makes the file system read-only, as ext4 does by itself when it finds an error. */
  async turnReadOnly(): Promise<void> {
    this.isHealthy = false;
    const [device = ''] = (await run('findmnt', '--noheadings', '--output', 'SOURCE', this.path)).split('\n');
    await run('sh', '-c', `echo 1 > /sys/fs/ext4/${basename(device.trim())}/trigger_fs_error`);
  }

  /** Makes all reads and writes fail from now on. Data that was not synced is lost, as in a power failure. */
  async losePower(): Promise<void> {
    this.isHealthy = false;
    await run('xfs_io', '-x', '-c', 'shutdown', this.path);
  }

  /** Repairs and remounts the file system. No process may use the disk in the meantime. */
  async repair(): Promise<void> {
    await run('umount', this.path);
    // Ignore the exit code, which is nonzero whenever fsck has corrected an error.
    await run('fsck.ext4', '-p', this.#image).catch(() => {});
    await this.#mount();
    this.isHealthy = true;
    await this.empty();
  }

  /** Removes everything that was ever written. */
  async wipe(): Promise<void> {
    const names = await readdir(this.path);
    await Promise.all(names.map((name) => rm(join(this.path, name), { recursive: true, force: true })));
  }

  async #mount(): Promise<void> {
    await run('mount', '-o', 'loop,errors=remount-ro', this.#image, this.path);
    await access(this.path);
  }
}
