// Builds from scratch when npm installs or packs this package, so that a tarball holds no stale file.
import { execSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';

// npm also runs this script for every `npx raftbeat` in a clone, while other programs may be using the build.
const isNpx = process.env.npm_command === 'exec';
// `build.mjs` writes this file last.
const isBuilt = existsSync('dist/.npmignore');

if (!isNpx || !isBuilt) {
  rmSync('dist', { recursive: true, force: true });
  execSync('npm run --silent build', { stdio: 'inherit' });
}
