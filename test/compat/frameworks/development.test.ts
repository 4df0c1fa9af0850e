// Runs the recipes of development.md under the real tools.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { IS_BRIEF, versions } from '../../support/brief.ts';
import { until } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { jobsModule, plainProgram, programWithRecipes, splitProgram } from './development/programs.ts';
import { Session, type Tool } from './development/session.ts';
import { Project } from './project.ts';

const PACKAGES = versions([
  'nodemon@2 tsx@3 ts-node-dev@1 node-dev@7 vite@7',
  'nodemon@3 tsx@4 ts-node-dev@2 node-dev@8 vite@8',
]);
const TOOLS: readonly Tool[] = ['nodemon', 'tsx watch', 'ts-node-dev', 'node-dev', 'Vite'];
const EDITS = IS_BRIEF ? 2 : 5;
const SINGLE = { NODE_ENV: 'development', SINGLE_PROCESS: '1' };
const withPostgres = await hasPostgres();

async function database() {
  const postgres = await startPostgres();
  return { env: { DATABASE_URL: postgres.url }, [Symbol.asyncDispose]: () => postgres.end() };
}

describe.for(PACKAGES)('%s', (packages) => {
  const project = new Project();
  afterAll(() => project.remove());
  beforeAll(async () => {
    project.write('package.json', '{ "private": true }');
    // Vite 7 has tsx 4 as an optional peer, which it does not use here.
    await project.install('--legacy-peer-deps', ...packages.split(' '), 'typescript@5', 'pg@8', 'croner@11');
  });

  test.concurrent.for(TOOLS)('under %s, only the new job runs after each edit', async (tool, { expect }) => {
    await using session = new Session(project, tool, programWithRecipes(0), SINGLE);
    for (let version = 0; version <= EDITS; version++) {
      if (version > 0) session.save(programWithRecipes(version));
      expect(await session.versionsSince(version), session.run.output).toEqual([version]);
    }
    expect(session.run.stderr).toContain('every process runs every job');
  });

  test.concurrent('tsx watch needs no recipe', async ({ expect }) => {
    await using session = new Session(project, 'tsx watch', plainProgram(0), SINGLE);
    await session.versionsSince(0);
    session.save(plainProgram(1));
    expect(await session.versionsSince(1), session.run.output).toEqual([1]);
  });

  test.concurrent('without the handler, ts-node-dev does not restart, and raftbeat says why', async ({
    expect,
  }) => {
    await using session = new Session(project, 'ts-node-dev', plainProgram(0), SINGLE);
    await session.versionsSince(0);
    session.save(plainProgram(1));
    await session.run.says(/see "ts-node-dev and node-dev" in development\.md/);
    expect(session.runs.filter(({ version }) => version === 1)).toEqual([]);
  });

  test.concurrent('under Vite, quick saves during a run leave only the last version running', async ({
    expect,
  }) => {
    await using session = new Session(project, 'Vite', programWithRecipes(0), SINGLE);
    await session.versionsSince(0);
    for (const version of [1, 2, 3]) {
      session.save(programWithRecipes(version));
      await delay(200);
    }
    expect(await session.versionsSince(3), session.run.output).toEqual([3]);
  });

  test.concurrent('under Vite, edits of an imported module replace its schedule and its poller', async ({
    expect,
  }) => {
    await using session = new Session(project, 'Vite', splitProgram(), SINGLE, { 'work.mjs': jobsModule(0) });
    for (let version = 0; version <= EDITS; version++) {
      if (version > 0) session.save(jobsModule(version), 'work.mjs');
      expect(await session.versionsSince(version), session.run.output).toEqual([version]);
    }
    expect(new Set(session.run.stdout.match(/pollers: \d+/g))).toEqual(new Set(['pollers: 1']));
  });

  test.concurrent('under Vite, a module that imports jobs to register a schedule is sent to the manual', async ({
    expect,
  }) => {
    const main = (version: number): string =>
      `import { jobs } from './jobs.mjs'; ${jobsModule(version)} registerJobs(jobs);`;
    const files = { 'jobs.mjs': splitProgram('export { jobs };') };
    await using session = new Session(project, 'Vite', main(0), SINGLE, files);
    await session.versionsSince(0);
    session.save(main(1));
    const [error] = await session.run.says(/"report" is already registered.*\n/);
    expect(error).toContain('see "Vite" in development.md');
  });

  describe.runIf(withPostgres).concurrent('on PostgreSQL', () => {
    test.concurrent('under nodemon, a save during a run does not stall the schedule', async ({ expect }) => {
      await using postgres = await database();
      await using session = new Session(project, 'nodemon', plainProgram(0), postgres.env);
      await session.versionsSince(0);
      const savedAt = performance.now();
      session.save(plainProgram(1));
      await session.versionsSince(1);
      // The run lease of a killed process would last 60 s.
      expect(performance.now() - savedAt).toBeLessThan(45_000);
    });

    test.concurrent('without the recipe, Vite keeps running the old job, and raftbeat warns', async ({
      expect,
    }) => {
      await using postgres = await database();
      await using session = new Session(project, 'Vite', plainProgram(0), postgres.env);
      await session.versionsSince(0);
      session.save(plainProgram(1));
      await session.run.says(/JOB_NOT_RUNNING.*see "Vite" in development\.md/);
      expect(await session.versionsSince(0)).toEqual([0]);
    });

    test.concurrent('with the recipe, Vite runs the new job without a warning', async ({ expect }) => {
      await using postgres = await database();
      await using session = new Session(project, 'Vite', programWithRecipes(0), postgres.env);
      await session.versionsSince(0);
      session.save(programWithRecipes(1));
      expect(await session.versionsSince(1)).toEqual([1]);
      expect(session.run.stderr).not.toContain('development.md');
    });

    test
      .runIf(packages === PACKAGES.at(-1))
      .concurrent('three instances start each run once', async ({ expect }) => {
        await using postgres = await database();
        const env = { ...postgres.env, NODE_ENV: 'production' };
        const start = () => new Session(project, 'node', programWithRecipes(0), env);
        await using a = start();
        await using b = start();
        await using c = start();
        const sessions = [a, b, c];
        const nextLeader = (former?: Session) =>
          until(
            () => sessions.find((one) => one !== former && one.runs.length >= 3) ?? null,
            () => `three runs in\n${sessions.map(({ run }) => run.output).join('---\n')}`,
          );
        const leader = await nextLeader();
        leader.run.signal('SIGTERM');
        await nextLeader(leader);
        const times = sessions.flatMap(({ runs }) => runs.map(({ scheduledAt }) => scheduledAt));
        expect(times).toEqual([...new Set(times)]);
      });
  });
});
