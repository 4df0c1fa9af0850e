// A preload that makes the platform `darwin` and hides `/proc`, in Vitest's workers and in the processes and
// threads that they start. It redirects paths instead of unmounting `/proc`, so it needs no privileges.
const fs = require('node:fs');
const os = require('node:os');
const { syncBuiltinESMExports } = require('node:module');

const READERS = ['access', 'exists', 'lstat', 'open', 'readFile', 'readdir', 'readlink', 'stat'];

function hideProc(functions, name) {
  const real = functions[name];
  if (real === undefined) return;
  functions[name] = (path, ...rest) => real(/^\/proc(\/|$)/.test(path) ? `/missing${path}` : path, ...rest);
}

// Only the processes that Vitest starts have this variable when they load. Vitest itself stays on Linux.
if (process.env.VITEST) {
  // esbuild and lmdb still need their Linux binaries.
  process.env.ESBUILD_BINARY_PATH = require.resolve(`@esbuild/linux-${process.arch}/bin/esbuild`);
  os.platform = () => 'linux';
  Object.defineProperty(process, 'platform', { value: 'darwin' });
  for (const name of READERS) {
    hideProc(fs, name);
    hideProc(fs, `${name}Sync`);
    hideProc(fs.promises, name);
  }
  syncBuiltinESMExports();
}
