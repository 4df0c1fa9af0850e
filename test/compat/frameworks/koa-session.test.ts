import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { freeAddress } from '../../support/ports.ts';
import { Project } from './project.ts';

const PAGE = 'src/docs/dashboard.md';

const project = new Project();
beforeAll(async () => {
  project.write('package.json', '{ "private": true }');
  const aliases = [
    'koa2@npm:koa@2',
    'koa3@npm:koa@3',
    'koa4@npm:koa@4',
    'session6@npm:koa-session@6',
    'session7@npm:koa-session@7',
  ];
  await project.install('croner', ...aliases);
  project.copyExample('recipes/koa-session.mjs', 'mount.mjs');
});
afterAll(() => project.remove());

describe.each([
  [2, 6],
  [2, 7],
  [3, 7],
  [4, 7],
])('in Koa %d with a rolling koa-session %d', (koa, session) => {
  async function serve(mount: string) {
    const url = new URL(`http://${await freeAddress()}`);
    project.write(
      'main.mjs',
      `import Koa from 'koa${koa}';
      import session from 'session${session}';
      import { MemoryStore, RaftNode } from 'raftbeat';
      import { dashboard } from 'raftbeat/dashboard';
      import { schedule } from 'raftbeat/schedule';

      const raft = new RaftNode({ ip: 'billing', store: new MemoryStore(), registry: true, stopOnSignals: true });
      await raft.elect();
      schedule(raft, { name: 'report', cron: '0 3 29 2 *' }, () => console.log('sending the report'));
      const app = new Koa({ keys: ['the key of a test session'] });
      app.use(session({ rolling: true }, app));
      ${mount}
      app.use((ctx) => {
        ctx.session.user = { role: ctx.query.role };
        ctx.body = 'signed in';
      });
      app.listen(${url.port}, '127.0.0.1', () => console.log('listening'));`,
    );
    const run = project.start([process.execPath, 'main.mjs']);
    await run.says(/listening/);
    const signIn = async (role: string) => {
      const cookies = (await fetch(`${url}login?role=${role}`)).headers.getSetCookie();
      return { cookie: cookies.map((cookie) => cookie.split(';')[0]).join('; ') };
    };
    return { run, signIn, jobs: `${url}jobs` };
  }

  test("the recipe's mount checks and renews the session, without an error", async () => {
    const { run, signIn, jobs } = await serve(
      "import { mountDashboard } from './mount.mjs'; mountDashboard(app, raft);",
    );
    const [staff, admin] = [await signIn('staff'), await signIn('admin')];
    const page = await fetch(jobs, { headers: staff });
    expect(page.headers.get('content-type')).toContain('text/html');
    expect(page.headers.get('content-security-policy')).toContain("script-src 'sha256-");
    expect(await page.text()).toContain('<title>raftbeat</title>');
    expect((await fetch(`${jobs}/`, { headers: staff })).status).toBe(200);
    expect((await fetch(jobs, { method: 'HEAD', headers: staff })).status).toBe(200);

    const poll = await fetch(`${jobs}?json`, { headers: staff });
    expect(poll.headers.get('content-type')).toContain('application/json');
    expect(poll.headers.getSetCookie()).not.toEqual([]);
    expect(await poll.json()).toMatchObject({ schedules: [{ name: 'report' }] });
    expect((await fetch(`${jobs}?json`)).status).toBe(403);

    const runNow = async (headers: object) => {
      const init = { method: 'POST', headers: { 'x-raftbeat': '1', ...headers } };
      return (await fetch(`${jobs}?action=runNow&schedule=report`, init)).status;
    };
    const users = [{}, staff, { ...admin, 'sec-fetch-site': 'cross-site' }, admin];
    expect(await Promise.all(users.map(runNow))).toEqual([403, 403, 403, 200]);
    await run.says(/sending the report/);
    expect(run.stderr).not.toContain('Error');
  });

  test("the table's mount raises the error that the recipe names", async () => {
    const [, mount] = /\| Koa \| `(.*?)`/.exec(readDocument(PAGE).text) ?? [];
    const { run, signIn, jobs } = await serve(
      `const handler = dashboard(raft, { authorize: () => true });
      app.use((ctx, next) => ((ctx.state.user = ctx.session.user), next()));
      app.on('error', (error) => console.log(error.code));
      ${mount};`,
    );
    await fetch(`${jobs}?json`, { headers: await signIn('staff') });
    await expect.poll(() => run.stdout).toContain('ERR_HTTP_HEADERS_SENT');
  });
});
