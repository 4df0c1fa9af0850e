import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { versions } from './brief.js';

/** The packed releases. CONTRIBUTING.md says how to add one. `-2` marks a second build of a version. */
export const RELEASED = [
  '0.1.0',
  '0.2.0',
  '0.2.0-2',
  '0.3.0',
  '0.3.0-2',
  '0.4.0',
  '0.5.0',
  '0.6.0',
  '0.7.0',
  '0.8.0',
  '0.9.0',
  '1.0.0-rc.1',
  '1.0.0-rc.2',
  '1.0.0-rc.3',
  '1.0.0-rc.4',
  '1.0.0-rc.5',
  '1.0.0-rc.6',
  '1.0.0-rc.7',
  '1.0.0-rc.8',
  '1.0.0-rc.9',
  '1.0.0-rc.10',
  '1.0.0-rc.11',
  '1.0.0-rc.12',
] as const;
export type Release = (typeof RELEASED)[number];

/**
 * Returns `first` and all later releases, so that a test covers each new release without an edit. A brief run
 * gets only the last release.
 */
export function releasesSince(first: Release): readonly Release[] {
  return versions(RELEASED.filter((release) => isAtLeast(release, first)));
}

export function isAtLeast(release: Release, first: Release): boolean {
  return RELEASED.indexOf(release) >= RELEASED.indexOf(first);
}

export const RECENT: readonly Release[] = releasesSince('0.2.0');

/**
 * The directory for unpacked releases. It is inside node_modules, so that they can resolve their
 * dependencies.
 */
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/', import.meta.url));

/** A released version, by default `0.2.0-2`. Its files stay unpacked until this object is disposed of. */
export class Previous implements Disposable {
  /** The folder of the package. */
  readonly root: string;
  /** The package's `dist` folder. */
  readonly dist: string;
  readonly #directory: string;

  constructor(version: Release = '0.2.0-2') {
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
