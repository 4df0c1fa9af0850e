import { expect, test } from 'vitest';
import { slowTest } from '../support/sweeps.ts';
import { readDocument } from './documents.ts';
import { Workspace } from './workspace.ts';

const code = readDocument('examples/recipes/logtape.mjs').text;

slowTest('the recipe for LogTape type-checks', async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.mjs', code);
  const tsc = workspace.typeCheck({ checkJs: true, noImplicitAny: false });
  expect(await tsc.ends(), tsc.output).toBe(0);
});

test("the recipe's adapter passes messages to LogTape as text, and not as templates", async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.mjs', code.replace("ip: 'billing'", "ip: '{billing}'"));
  const run = workspace.run(['main.mjs']);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toContain('{billing} is now the leader');
});

// Windows cannot send SIGTERM.
test.skipIf(process.platform === 'win32')(
  "the manual's pino destination keeps a job's last entry",
  async () => {
    const [, logger] = /`(pino\(.*?)`/.exec(readDocument('src/docs/monitoring.md').text)!;
    await using workspace = await Workspace.create();
    workspace.write(
      'main.mjs',
      `import { once } from 'node:events';
    import pino from 'pino';
    import { RaftNode } from 'raftbeat';
    const raft = new RaftNode({ ip: 'billing', stopOnSignals: true, logger: ${logger} });
    await raft.start();
    await raft.whileLeader(async ({ signal }) => {
      process.kill(process.pid, 'SIGTERM');
      await once(signal, 'abort');
      throw new Error('the last step failed');
    });`,
    );
    const run = workspace.run(['main.mjs']);
    expect(await run.ends(), run.output).toBeNull();
    expect(run.stdout).toContain('the last step failed');
  },
);
