import { readdirSync, readFileSync } from 'node:fs';
import { sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { FULL_ONLY, IS_BRIEF } from './support/brief.ts';
import { withholdExtraCertificates } from './support/extra-certificates.ts';
import { LongFirst } from './support/sequencer.ts';
import { ignoreShellSettings } from './support/shell-settings.ts';

ignoreShellSettings();
process.env['NODE_ENV'] = 'test';
withholdExtraCertificates();

const { exports } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));

/** Resolves each subpath of the package to its source file. */
const alias = Object.entries<{ default?: string }>(exports).flatMap(([subpath, target]) => {
  if (target.default === undefined) return [];
  const source = new URL(target.default.replace(/^\.\/dist\/(.*)\.js$/, '../src/$1.ts'), import.meta.url);
  return { find: new RegExp(`^raftbeat${subpath.slice(1)}$`), replacement: fileURLToPath(source) };
});

/** The folders that `npm test` runs. They need only Node. `npm run verify` runs the others. */
const FOLDERS = ['unit', 'docs', 'smoke'];
const QUICK = FOLDERS.map((folder) => `test/${folder}/**/*.test.ts`);

/**
 * Files that mock or reset modules need isolation. Otherwise a mock would leak into the worker's other files,
 * and a reset would make them load and optimize the library again.
 */
const MOCKING: readonly string[] = FOLDERS.flatMap((folder) =>
  readdirSync(new URL(folder, import.meta.url), { recursive: true, encoding: 'utf8' }).map(
    // Globs need forward slashes, even on Windows.
    (path) => `test/${folder}/${path.replaceAll(sep, '/')}`,
  ),
)
  .filter((path) => path.endsWith('.test.ts'))
  .filter((path) =>
    /^vi\.mock\(|vi\.resetModules\(/m.test(readFileSync(new URL(`../${path}`, import.meta.url), 'utf8')),
  );

export default defineConfig({
  resolve: { alias },
  test: {
    root: fileURLToPath(new URL('..', import.meta.url)),
    silent: 'passed-only',
    setupFiles: ['test/support/setup.ts'],
    // The commands set `--maxWorkers`. A value here would be inherited by the projects, and override the flag.
    maxConcurrency: 4,
    sequence: { sequencer: LongFirst },
    expect: { requireAssertions: true, poll: { timeout: 120_000 } },
    // The timeouts are generous, so that only a hang times out, even on a slow machine.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    projects: [
      {
        extends: true,
        test: {
          name: 'quick',
          include: QUICK,
          exclude: [...MOCKING],
          // Each worker loads a module once, however many test files import it.
          isolate: false,
          // Checks the built declarations, which are what users get.
          typecheck: {
            enabled: true,
            include: ['test/unit/types/**/*.test-d.ts'],
            tsconfig: fileURLToPath(new URL('unit/types/tsconfig.json', import.meta.url)),
          },
        },
      },
      { extends: true, test: { name: 'quick-mocks', include: [...MOCKING] } },
      {
        extends: true,
        test: {
          name: 'slow',
          include: ['test/**/*.test.ts'],
          exclude: [...QUICK, ...MOCKING, ...(IS_BRIEF ? FULL_ONLY : [])],
        },
      },
    ],
    coverage: {
      provider: 'v8',
      include: ['src/**/*.ts'],
      // Coverage misses child processes. The simulator, the status page's script and the broker transports
      // are tested by `npm run verify`.
      exclude: [
        'src/cli/**',
        'src/observe/page/**',
        'src/testing/sim/**',
        'src/transports/{broker/broker,nats,redis/redis}.ts',
      ],
      reporter: ['text'],
      thresholds: { statements: 95, branches: 90, functions: 95, lines: 95 },
    },
  },
});
