import { basename, isAbsolute, resolve, win32 } from 'node:path';
import { checkOption } from '../core/errors.ts';
import { refuseOutsideDevelopment } from '../runtime/development.ts';

/** A setting that says where a store is. */
export interface PathSetting {
  /** The option, variable or flag, as an error names it. */
  readonly name: string;
  readonly example: string;
  /** Whether a store exists at the setting's absolute path. A constructor omits it, because it must not block. */
  readonly hasStore?: (absolute: string) => boolean;
}

const MOVE_STORE =
  'stop every node that uses it, and move its files to the new place. If that place already has a store, move nothing: never overwrite a store';

/**
 * Returns the problem with a relative path. An existing store is no excuse, because it may have been copied
 * with the code, and every release would then start from the same term.
 *
 * The text quotes the resolved path only if it has a store, because it is usually inside the release folder.
 */
export function relativePathProblems(
  path: string,
  { name, example, hasStore }: PathSetting,
): readonly string[] {
  if (isAbsolute(path)) return [];
  const problem = `${name} must be an absolute path outside the release folder, such as ${example}, because a deploy could otherwise lose or replace the store, and fencing tokens would repeat`;
  if (hasStore === undefined)
    return [
      `${problem}. If this deployment has written a store at "${path}" in its working directory, ${MOVE_STORE}`,
    ];
  const absolute = resolveStorePath(path);
  if (!hasStore(absolute)) return [problem];
  return [`${problem}. There is a store at "${absolute}". If this deployment wrote it, ${MOVE_STORE}`];
}

/**
 * Validates the path that the constructor of the class `store` has received.
 *
 * @param name the constructor's parameter
 * @throws RaftError `BAD_OPTION` for an empty path, or outside development for a relative one
 */
export function checkStorePath(store: string, kind: 'file' | 'directory', path: string, name = 'path'): void {
  checkOption(name, typeof path === 'string' && path !== '', `a ${kind} path`, path);
  // Moved files keep their names, so a path with another name would open an empty store.
  const example = `/var/lib/my-service/${kind === 'file' ? basename(path) : 'data'}`;
  refuseOutsideDevelopment(...relativePathProblems(path, { name: `the ${name} of ${store}`, example }));
}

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
