// The file `<store>.results`. It is separate from the store's other files, so that a release that does not know it
// still opens the store, and so that damage to it cannot stop the node.
import type { Results, StoredResults } from '../runtime/store/kept-results.ts';
import { readFileOrNull, removeFiles, replaceSmallFile, tempPath } from './file/files.ts';
import { frame, unframe } from './file/state-file.ts';
import type { LockedPath } from './locked-path.ts';
import { userToKeep } from './permissions.ts';

const FORMAT = 1;

/** Returns the kept results of the store that holds `locked`. The file exists only while there are any. */
export function resultsFileOf(locked: Pick<LockedPath<unknown>, 'path' | 'write'>): StoredResults {
  const path = `${locked.path}.results`;
  return {
    async load() {
      const bytes = await readFileOrNull(path);
      return bytes === null ? [] : decode(bytes.toString(), path);
    },
    replace: (results) =>
      locked.write(async () => {
        if (results.length === 0) await removeFiles([path, tempPath(path)]);
        else await replaceSmallFile(path, frame({ format: FORMAT, results }), await userToKeep(locked.path));
      }),
  };
}

function decode(text: string, path: string): Results {
  const { format, results } = Object(JSON.parse(unframe(text) ?? 'null'));
  if (format > FORMAT)
    throw new Error(`${path} has format ${format}, which needs a newer version of raftbeat`);
  if (format === FORMAT && Array.isArray(results) && results.every(isEntry)) return results;
  throw new Error(`${path} is corrupt. The store's other files are not affected`);
}

function isEntry(entry: unknown): boolean {
  return Array.isArray(entry) && typeof entry[0] === 'string';
}
