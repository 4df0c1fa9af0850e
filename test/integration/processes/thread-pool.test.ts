import { test } from 'vitest';
import { compiled } from '../../support/compiled.ts';
import { Run } from '../../support/runs.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const program = await compiled(new URL('thread-pool-program.ts', import.meta.url));

test.skipIf(process.platform === 'win32').concurrent.for([
  ['node', 500],
  ['node', Infinity],
  ['host', 500],
  ['host', Infinity],
] as const)(
  "a %s warns of a wait of %d ms in Node's thread pool, outside its caller's trace, and can then exit",
  async ([kind, waitMs], { expect, onTestFinished }) => {
    const [directory, remove] = await makeDirectory();
    onTestFinished(remove);
    await using run = new Run([program, kind, String(waitMs)], { UV_THREADPOOL_SIZE: '4' }, directory);
    const [, reportedMs] = await run.says(/^THREAD_POOL_DELAY: .* waited (\d+) ms/m);
    expect(Number(reportedMs)).toBeGreaterThan(Math.min(0.8 * waitMs, 2_000));
    expect(await run.ends()).toBe(0);
    expect(new Set(run.output.match(/^a task in .*/gm))).toEqual(new Set(['a task in no trace']));
  },
);
