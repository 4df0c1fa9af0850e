import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as vitest from 'vitest';
import { collectTests, setSafeTimers, startTests } from 'vitest/internal/browser';
import { CLEANUPS } from './bundle.js';

const CONFIG = {
  root: process.cwd(),
  sequence: { hooks: 'stack' },
  setupFiles: [],
  tags: [],
  maxConcurrency: 1,
  testTimeout: 60_000,
  hookTimeout: 60_000,
};

/** A test that is idle for this long is considered hung. */
const SILENCE_MS = 1_500;

// The worker state that Vitest's functions expect.
globalThis.__vitest_worker__ = { config: { snapshotOptions: {} }, ctx: {}, metaEnv: process.env };
// Otherwise a test's fake timers would also replace the timer of its timeout.
setSafeTimers();

/** Loads a bundle's test files and returns their tests. Rethrows load errors. */
export async function load(bundle, paths, mutation) {
  const filename = resolve('test/unit/node/any.ts');
  const require = createRequire(filename);
  const exports = {};
  mutation.meta = { url: pathToFileURL(filename), filename };
  bundle(exports, (id) => (id === 'vitest' ? vitest : require(id)), mutation);
  const importFile = (path) => {
    // Tests rely on `test/support/setup.ts` to close their sockets and restore clocks and globals.
    vitest.afterEach(() => cleanUp(exports[CLEANUPS]().cleanups));
    return exports[path]();
  };
  const files = await collectTests(paths, { config: CONFIG, importFile });
  for (const { result } of files) if (result?.state === 'fail') throw new Error(result.errors[0].message);
  return files.flatMap(testsOf);
}

/** Runs `tests` and calls `done` after each test. Stops when `done` returns true. */
export async function run(tests, done) {
  const silence = listenForSilence();
  let isOver = false;
  await startTests([], {
    config: CONFIG,
    onCollected: (files) => files.push(...filesOf(tests)),
    onBeforeRunTask(test) {
      if (isOver) test.mode = 'skip';
    },
    runTask: (test) => Promise.race([vitest.TestRunner.getTestFn(test)(), silence.heard]),
    onAfterRunTask(test) {
      isOver = done(test);
    },
  });
  silence.stop();
  // A failed test may not have cleaned up.
  vitest.vi.restoreAllMocks();
  vitest.vi.unstubAllGlobals();
  vitest.vi.unstubAllEnvs();
  return isOver;
}

async function cleanUp(cleanups) {
  vitest.vi.restoreAllMocks();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}

function testsOf(task) {
  if (task.mode === 'skip' || task.mode === 'todo') return [];
  return task.type === 'test' ? [task] : task.tasks.flatMap(testsOf);
}

/** Returns the test files that contain `tests`. Each file is reset, so that it runs only the given tests. */
function filesOf(tests) {
  const files = [...new Set(tests.map(({ file }) => file))];
  for (const task of [...files, ...tests]) Object.assign(task, { mode: 'run', result: undefined });
  for (const file of files) file.tasks = tests.filter((test) => test.file === file);
  return files;
}

function listenForSilence() {
  let last = performance.eventLoopUtilization();
  let timer;
  const heard = new Promise((_, reject) => {
    timer = setInterval(() => {
      const { idle } = performance.eventLoopUtilization(last);
      if (idle > 0.95 * SILENCE_MS) reject(new Error('the test hung'));
      last = performance.eventLoopUtilization();
    }, SILENCE_MS);
  });
  heard.catch(() => {});
  return { heard, stop: () => clearInterval(timer) };
}
