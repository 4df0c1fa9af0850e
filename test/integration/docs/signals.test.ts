import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';
import { readDocument, recipesOf, type Snippet } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';

/** Returns the program in a file, or else its `@example`, that contains `text`, and replaces that text. */
function programIn(path: string, text: string, replacement: string): Snippet {
  const page = readDocument(path).text;
  const code = page
    .split(/```(?:ts)?/)
    .find((part) => part.includes(text))
    ?.replaceAll(/^ {3}\*/gm, '');
  if (code === undefined) throw new Error(`no program in ${path} contains ${text}`);
  return { name: path, code: code.replace(text, replacement), language: 'ts', kind: 'service', page };
}

test('the signal handler of shutdown.md finishes a request and exits, despite a second SIGINT and an unused connection', async () => {
  await using workspace = await Workspace.create();
  const recipe = recipesOf('src/docs/shutdown.md')('await raft.stop();', "$& console.log('stopped');");
  const code = recipe.code.replace("response.end('ok')", "_request.resume().on('end', () => $&)");
  const run = workspace.run([workspace.add({ ...recipe, code })]);
  await run.says(/running the job/);

  await once(connect(Number(workspace.withFreePorts('3000')), '127.0.0.1'), 'connect');
  const upload = request(workspace.withFreePorts('http://127.0.0.1:3000'), {
    method: 'POST',
    headers: { expect: '100-continue' },
    agent: false,
  });
  await once(upload, 'continue');
  run.signal('SIGINT');
  await run.says(/stopped/);
  run.signal('SIGINT');
  const [response] = await once(upload.end(), 'response');
  expect([response.resume().statusCode, await run.ends()]).toEqual([200, 0]);
});

test('the signal handler of shutdown.md frees its port while stop() still waits for a job', async () => {
  await using workspace = await Workspace.create();
  const recipe = recipesOf('src/docs/shutdown.md')('fromEnv()', 'fromEnv({ handoverMs: 3_600_000 })');
  const slowJob = `async ({ signal }) => {
    console.log('running the job');
    signal.onabort = () => setImmediate(console.log, 'aborted');
    await new Promise((resolve) => process.once('SIGHUP', resolve));
    console.log('the job has ended');
  }`;
  const code = recipe.code.replace("() => console.log('running the job')", slowJob);
  const run = workspace.run([workspace.add({ ...recipe, code })]);
  await run.says(/running the job/);
  run.signal('SIGTERM');
  await run.says(/aborted/);

  await using replacement = createServer().listen(Number(workspace.withFreePorts('3000')), '127.0.0.1');
  await once(replacement, 'listening');
  run.signal('SIGHUP');
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toContain('the job has ended');
});

describe('the recipe for node:cluster', () => {
  const slowEnd = 'await new Promise((resolve) => setTimeout(resolve, 200)); $&';
  const recipe = programIn(
    'examples/recipes/cluster-workers.ts',
    "console.log('the job has ended');",
    slowEnd,
  );

  /** Sends `signal` to the primary. The run ends when all workers have closed their output too. */
  async function stop(code: string, signal: NodeJS.Signals) {
    await using workspace = await Workspace.create();
    const run = workspace.run([workspace.add({ ...recipe, code })]);
    await run.says(/running the job/);
    run.signal(signal);
    return { exitCode: await run.ends(), stdout: run.stdout, stderr: run.stderr };
  }

  test.each(['SIGTERM', 'SIGINT'] as const)('lets the job end after %s to the primary', async (signal) => {
    expect(await stop(recipe.code, signal)).toEqual({
      exitCode: 0,
      stdout: expect.stringContaining('the job has ended'),
      stderr: expect.not.stringMatching(/PRIMARY_EXITED|EXIT_DURING_HANDOVER/),
    });
  });

  test.each([
    ['has no handler', ".on('SIGTERM', passOn)", ''],
    ['does not wait', 'worker?.process.kill(signal);', '$& process.exit();'],
  ])('warns in the worker, which exits at once, if the primary %s', async (_what, text, replacement) => {
    expect(recipe.code).toContain(text);
    const endless = recipe.code
      .replace('200', '3_600_000')
      .replace('stopOnSignals', 'handoverMs: 3_600_000, $&');
    const { stdout, stderr } = await stop(endless.replace(text, replacement), 'SIGTERM');
    const [, leader] = /running the job on (.)/.exec(stdout) ?? [];
    expect(stderr).toMatch(new RegExp(`raftbeat ${leader}: PRIMARY_EXITED: .*pass SIGTERM and SIGINT on`));
    expect(stderr).not.toContain('EXIT_DURING_HANDOVER');
  });

  test.each([
    ['exits by itself', 'process.exit();'],
    [
      'is disconnected on purpose',
      'cluster.worker.disconnect(); process.on("disconnect", () => process.exit());',
    ],
    ['has stopped its node', 'await raft.stop(); process.disconnect();'],
  ])('does not blame the primary in a worker that %s', async (_what, ending) => {
    await using workspace = await Workspace.create();
    const code = recipe.code.replace(/await raft\.whileLeader[\s\S]*\);/, ending);
    const run = workspace.run([workspace.add({ ...recipe, code })]);
    expect([await run.ends(), run.stderr]).toEqual([0, '']);
  });
});

test('a standby that awaits elect() ends on SIGTERM without a stack trace', async () => {
  await using workspace = await Workspace.create();
  const recipe = programIn(
    'src/runtime/elector.ts',
    'const leadership',
    "await raft.start(); console.log('waiting'); $&",
  );
  const run = workspace.run([workspace.add(recipe)], {
    RAFTBEAT_MEMBERS: workspace.withFreePorts('127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003'),
    RAFTBEAT_ADDRESS: workspace.withFreePorts('127.0.0.1:7001'),
  });
  await run.says(/waiting/);
  run.signal('SIGTERM');
  expect(await run.ends(), run.output).toBe(null);
  expect(run.output).not.toMatch(/NOT_RUNNING|running the job/);
});

test.each([
  ['a signal', "process.kill(process.pid, 'SIGTERM')", 0],
  // A crash waits for the job only if the node has led for an election timeout.
  ['an unhandled rejection', "setTimeout(() => Promise.reject(new Error('boom')), 5_100)", 1],
])('the recipe for close-with-grace lets the job end after %s', async (_what, trigger, exitCode) => {
  await using workspace = await Workspace.create();
  const job = `async ({ signal }) => {
    ${trigger};
    await new Promise((resolve) => signal.addEventListener('abort', () => setTimeout(resolve, 50)));
    console.log('last step');
  }`;
  const recipe = programIn(
    'examples/recipes/close-with-grace.ts',
    "() => console.log('running the job')",
    job,
  );
  const run = workspace.run([workspace.add(recipe)]);
  expect([await run.ends(), run.stdout], run.stderr).toEqual([exitCode, 'last step\n']);
});
