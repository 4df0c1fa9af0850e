// Runs the store tests on an imitation of macOS; see `imitate.cjs`. Arguments are passed on to Vitest.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { reportSkip } from '../../support/skips.ts';

const preload = JSON.stringify(fileURLToPath(new URL('imitate.cjs', import.meta.url)));
const vitest = [
  'node_modules/vitest/vitest.mjs',
  'run',
  '--config=test/vitest.config.ts',
  '--typecheck.enabled=false',
];
const tests = ['test/compat/darwin', 'test/unit/stores', 'test/unit/env/from-env'];

if (process.platform === 'linux') {
  const { status } = spawnSync(process.execPath, [...vitest, ...tests, ...process.argv.slice(2)], {
    cwd: new URL('../../../', import.meta.url),
    env: {
      ...process.env,
      IMITATED_PLATFORM: 'darwin',
      NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require ${preload}`,
    },
    stdio: 'inherit',
  });
  process.exitCode = status ?? 1;
} else reportSkip('the imitation of macOS, which needs Linux');
