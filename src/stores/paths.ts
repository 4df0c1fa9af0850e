import { resolve, win32 } from 'node:path';

/**
 * Returns the absolute path of a store. Stores are often named after the node id, as in
 * `./data/127.0.0.1:7001`. Windows does not allow a colon in a file name, so on Windows the colon becomes
 * `%3A`. Other platforms use the name as given.
 */
export function resolveStorePath(path: string): string {
  return process.platform === 'win32' ? escapeColons(resolve(path)) : resolve(path);
}

/** Escapes every colon in an absolute Windows path, except for the colon after the drive letter. */
export function escapeColons(path: string): string {
  const { root } = win32.parse(path);
  return root + path.slice(root.length).replaceAll(':', '%3A');
}
