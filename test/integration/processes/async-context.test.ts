import { execFile } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { compiled } from '../../support/compiled.ts';

test.each([[[]], [['--no-async-context-frame']]])(
  'with the flags %j, raftbeat does not retain the async context of the request that first loaded it',
  async (flags) => {
    const module = await compiled(new URL('../../../src/runtime/process/async-context.ts', import.meta.url));
    const program = `
    const trace = new (require('node:async_hooks').AsyncLocalStorage)();
    trace.run('request', async () => {
      const { detached } = await import(process.argv[1]);
      const inTimer = await new Promise((resolve) => detached(() => setTimeout(() => resolve(trace.getStore()))));
      console.log(JSON.stringify({ inTimer, inCaller: trace.getStore() }));
    });`;
    const { stdout } = await promisify(execFile)(process.execPath, [
      ...flags,
      '-e',
      program,
      pathToFileURL(module).href,
    ]);
    expect(JSON.parse(stdout)).toEqual({ inCaller: 'request' });
  },
);
