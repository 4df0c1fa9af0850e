import { test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';

const snippet = readDocument('src/docs/shutdown.md').snippets.find(({ code }) =>
  code.includes('crashed: true'),
)!;

/** A job that causes `crash` after more than an election timeout, and has a last step to finish. */
const jobWith = (crash: string) => `async ({ signal }) => {
  setTimeout(() => { ${crash} }, 5_100);
  await new Promise((resolve) => signal.addEventListener('abort', resolve));
  await new Promise((resolve) => setTimeout(resolve, 50));
  console.log('last step');
}`;

test.concurrent.for([
  ['an uncaught exception', "throw new Error('boom')"],
  ['an unhandled rejection', "Promise.reject(new Error('boom'))"],
  [
    'an error that cannot be logged',
    'console.error = (error) => process.nextTick(() => { throw error }); throw 1',
  ],
  [
    'a rejection whose logging throws',
    "console.error = () => { throw new Error('disk full') }; Promise.reject(new Error('boom'))",
  ],
  [
    'an exception whose logging throws',
    "console.error = () => { throw new Error('disk full') }; throw new Error('boom')",
  ],
] as const)(
  "after %s, the manual's handler lets the job end and exits with 1",
  async ([, crash], { expect }) => {
    await using workspace = await Workspace.create();
    const code = snippet.code.replace("() => console.log('running the job')", jobWith(crash));
    const run = workspace.run([workspace.add({ ...snippet, code })]);
    expect([await run.ends(), run.stdout], run.stderr).toEqual([1, 'last step\n']);
  },
);
