import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** The packed releases. Add a tarball for each new release. */
export const RELEASED = ['0.1.0', '0.2.0', '111a770', 'ae39967', '19cd40e5', 'fc2324ef', '058a8558'] as const;
/**
 * The releases since 0.2.0. `111a770` is a later build of 0.2.0, `ae39967` and `19cd40e5` are builds of 0.3.0,
 * `fc2324ef` is 0.4.0, and `058a8558` is 0.5.0.
 */
export const RECENT = ['0.2.0', '111a770', 'ae39967', '19cd40e5', 'fc2324ef', '058a8558'] as const;
/**
 * The directory for unpacked releases. It is inside node_modules, so that they can resolve their
 * dependencies.
 */
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/', import.meta.url));

/** A released version, by default `111a770`. Its files stay unpacked until this object is disposed of. */
export class Previous implements Disposable {
  /** The folder of the package. */
  readonly root: string;
  /** The package's `dist` folder. */
  readonly dist: string;
  readonly #directory: string;

  constructor(version: (typeof RELEASED)[number] = '111a770') {
    mkdirSync(CACHE, { recursive: true });
    this.#directory = mkdtempSync(join(CACHE, 'previous-'));
    this.root = join(this.#directory, 'package');
    this.dist = join(this.root, 'dist');
    const packed = fileURLToPath(new URL(`../compat/upgrades/raftbeat-${version}.tgz`, import.meta.url));
    execFileSync('tar', ['-xzf', packed, '-C', this.#directory]);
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
