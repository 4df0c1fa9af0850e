import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { collectTests, getFn, startTests } from '@vitest/runner';
import * as vitest from 'vitest';

const CONFIG = {
  root: process.cwd(),
  sequence: { hooks: 'stack' },
  setupFiles: [],
  tags: [],
  maxConcurrency: 1,
  testTimeout: 60_000,
  hookTimeout: 60_000,
};

/** When nothing happens for so long, what a test waits for will never come. */
const SILENCE_MS = 1_500;

// What functions of vitest look up in the worker that they expect to run in.
globalThis.__vitest_worker__ = { config: { snapshotOptions: {} } };

/** Loads the test files of a bundle, and tells all their tests; throws what one of the files threw. */
export async function load(bundle, paths, mutation) {
  const filename = resolve('test/unit/node/any.ts');
  const require = createRequire(filename);
  const exports = {};
  mutation.meta = { url: pathToFileURL(filename), filename };
  bundle(exports, (id) => (id === 'vitest' ? vitest : require(id)), mutation);
  const files = await collectTests(paths, { config: CONFIG, importFile: (path) => exports[path]() });
  for (const { result } of files) if (result?.state === 'fail') throw new Error(result.errors[0].message);
  return files.flatMap(testsOf);
}

/** Runs these tests, and calls `done` after each; when that returns true no other is run. */
export async function run(tests, done) {
  const silence = listenForSilence();
  let isOver = false;
  await startTests([], {
    config: CONFIG,
    onCollected: (files) => files.push(...filesOf(tests)),
    onBeforeRunTask(test) {
      if (isOver) test.mode = 'skip';
    },
    runTask: (test) => Promise.race([getFn(test)(), silence.heard]),
    onAfterRunTask(test) {
      isOver = done(test);
    },
  });
  silence.stop();
  // What a test that failed did not put back.
  vitest.vi.restoreAllMocks();
  vitest.vi.unstubAllGlobals();
  return isOver;
}

function testsOf(task) {
  return task.type === 'test' ? [task] : task.tasks.flatMap(testsOf);
}

/** The files of these tests, ready to run just them, whatever became of them before. */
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
      if (idle > 0.95 * SILENCE_MS) reject(new Error('it waits in vain'));
      last = performance.eventLoopUtilization();
    }, SILENCE_MS);
  });
  heard.catch(() => {});
  return { heard, stop: () => clearInterval(timer) };
}
