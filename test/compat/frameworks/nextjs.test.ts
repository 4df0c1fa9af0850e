import { afterAll, beforeAll, expect, test } from 'vitest';
import { PRIMARY, stopWorker } from '../../support/cluster-worker.ts';
import { expectWorkingDashboard, TOKEN } from '../../support/dashboard/mounted.ts';
import { Project, splitBy } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

const SLOW_ROUTE = `
export async function POST(request: Request) {
  console.log('request started');
  const ms = Number(await request.text());
  await new Promise((resolve) => setTimeout(resolve, ms));
  return new Response('finished');
}`;

const SLOW_RUN = `
if (process.env.SLOW_RUN) {
  const options = { name: 'export', cron: '* * * * * *', record: new MemoryRecord() };
  schedule(raft, options, async () => {
    console.log('run started');
    await sleep(12_000);
    console.log('run completed');
  }).catch(exit);
}`;

const NEXT_START = [process.execPath, project.bin('next'), 'start', '--hostname', '127.0.0.1'];
const STANDALONE = [process.execPath, '.next/standalone/server.js'];

beforeAll(async () => {
  project.write('package.json', '{ "private": true }');
  const typescript = ['typescript@5', '@types/node@26', '@types/react@19'];
  await project.install('next@16.5.3', 'react@19', 'react-dom@19', 'croner', ...typescript);
  for (const file of ['instrumentation.ts', 'raft.ts', 'app/api/leader/route.ts', 'app/jobs/route.ts'])
    project.copyExample(`nextjs/${file}`, file);
  const withSchedule = project
    .read('raft.ts')
    .replace('fromEnv({', 'fromEnv({ registry: true,')
    .replace(
      'raft.whileLeader(',
      `schedule(raft, { name: 'report', cron: '@yearly' }, () => {}).catch(exit);${SLOW_RUN}\n$&`,
    );
  project.write(
    'raft.ts',
    `import { schedule } from 'raftbeat/schedule';\nimport { MemoryRecord } from 'raftbeat/testing';\n${withSchedule}`,
  );
  project.write('app/api/slow/route.ts', SLOW_ROUTE);
  // Turn on cacheComponents, as create-next-app does.
  project.write('next.config.mjs', "export default { output: 'standalone', cacheComponents: true };");
  expect(await project.exec(project.bin('next'), 'build')).not.toMatch(/warning/i);
});

test.each([
  ['next start', 'outlasts the job', NEXT_START, 3_000],
  ['the standalone server', 'outlasts the job', STANDALONE, 3_000],
  ['the standalone server', 'ends before the job', STANDALONE, 0],
])('on SIGTERM, %s completes an in-flight request (the request %s)', async (_, _when, command, requestMs) => {
  const instances = await project.startCluster(command, { HOSTNAME: '127.0.0.1' });
  const [leader, others] = await splitBy(instances, /job step/);
  expect(await (await fetch(`${leader.url}/api/leader`)).json()).toMatchObject({ isLeader: true });
  const response = fetch(`${leader.url}/api/slow`, { method: 'POST', body: `${requestMs}` });
  await leader.run.says(/request started/);
  leader.run.signal('SIGTERM');
  expect(await (await response).text()).toBe('finished');
  await leader.run.ends();
  expect(leader.run.output).toMatch(/job finished.*is no longer the leader/s);
  await splitBy(others, /job step/);
});

test('on SIGTERM, next start waits for a slow run with a run lease', async () => {
  const [{ run }] = await splitBy(await project.startCluster(NEXT_START, { SLOW_RUN: '1' }), /run started/);
  run.signal('SIGTERM');
  await run.ends();
  expect(run.output).toContain('run completed');
});

test.each([
  ['next start', NEXT_START],
  ['the standalone server', STANDALONE],
])('as a cluster worker, %s ends after its job', async (_, command) => {
  const instances = await project.startCluster(command.toSpliced(1, 0, PRIMARY), { HOSTNAME: '127.0.0.1' });
  const [{ run }] = await splitBy(instances, /job step/);
  await stopWorker(run, 'SIGINT');
  expect(run.output).toMatch(/job finished.*the worker ended/s);
});

test('a route serves the dashboard, although it has its own copy of raftbeat', async () => {
  const instances = await project.startCluster(STANDALONE, {
    HOSTNAME: '127.0.0.1',
    RAFTBEAT_UI_TOKEN: TOKEN,
  });
  await expectWorkingDashboard(instances.map(({ url }) => url));
});

test('if the node cannot start, the Next.js server prints the reason and exits', async () => {
  const [first] = await project.startCluster(NEXT_START, { RAFTBEAT_MEMBERS: '' });
  expect(await first!.run.ends()).toBe(1);
  expect(first!.run.output).toContain('RAFTBEAT_MEMBERS is required');
});
