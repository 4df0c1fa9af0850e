import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** The last release, which the tests upgrade from. CONTRIBUTING.md says how to replace it. */
export const PREVIOUS_VERSION = '1.0.0-rc.19';
export const PREVIOUS_TARBALL: string = fileURLToPath(
  new URL(`../compat/upgrades/raftbeat-${PREVIOUS_VERSION}.tgz`, import.meta.url),
);

/** The release is unpacked inside node_modules, so that it can resolve its dependencies. */
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/', import.meta.url));

/** The previous release. Its files stay unpacked until this object is disposed of. */
export class Previous implements Disposable {
  /** The folder of the package. */
  readonly root: string;
  /** The package's `dist` folder. */
  readonly dist: string;
  readonly #directory: string;

  constructor() {
    mkdirSync(CACHE, { recursive: true });
    this.#directory = mkdtempSync(join(CACHE, 'previous-'));
    this.root = join(this.#directory, 'package');
    this.dist = join(this.root, 'dist');
    execFileSync('tar', ['-xzf', PREVIOUS_TARBALL, '-C', this.#directory]);
  }

  /**
   * Returns the exports of a subpath such as `./http`. They are typed with the current version's
   * declarations.
   */
  async import<Exports>(subpath: string): Promise<Exports> {
    const { exports } = JSON.parse(readFileSync(join(this.root, 'package.json'), 'utf8'));
    return import(pathToFileURL(join(this.root, exports[subpath].default)).href);
  }

  [Symbol.dispose](): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
