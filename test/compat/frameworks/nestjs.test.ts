import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { expectWorkingDashboard, TOKEN } from '../../support/dashboard/mounted.js';
import { Project, splitBy } from './project.js';

const project = new Project();
afterAll(() => project.remove());

const JOB = `
import { Injectable } from '@nestjs/common';
import { RaftNode } from 'raftbeat';
import { schedule } from 'raftbeat/schedule';

@Injectable()
export class Jobs {
  constructor(private readonly raft: RaftNode) {}

  onApplicationBootstrap() {
    void schedule(this.raft, { name: 'report', cron: '* * * * * *' }, () => console.log('report sent'));
  }
}`;

const DASHBOARD_IMPORTS =
  "import { RaftNode } from 'raftbeat';\nimport { dashboard } from 'raftbeat/dashboard';";

function edit(path: string, from: string, to: string): void {
  expect(project.read(path)).toContain(from);
  project.write(path, project.read(path).replace(from, to));
}

beforeAll(async () => {
  const scaffold = 'new app --directory . --skip-install --skip-git --package-manager npm'.split(' ');
  await project.exec('npx', '--yes', '--prefer-offline', '@nestjs/cli@11', ...scaffold);
  await project.install('croner');
  const release = fileURLToPath(new URL('../upgrades/raftbeat-19cd40e5.tgz', import.meta.url));
  project.write(
    'src/raft.module.ts',
    await project.exec('tar', '-xzOf', release, 'package/examples/nestjs/raft.module.ts'),
  );
  project.write('src/jobs.ts', JOB);
  const imports = "import { Jobs } from './jobs';\nimport { RaftModule } from './raft.module';\n";
  edit('src/app.module.ts', '@Module(', `${imports}@Module(`);
  edit('src/app.module.ts', 'imports: []', 'imports: [RaftModule.forRoot({ registry: true })]');
  edit('src/app.module.ts', '[AppService]', '[AppService, Jobs]');
  edit('src/main.ts', '?? 3000)', "?? 3000, '127.0.0.1')");
  edit('src/main.ts', 'await app.listen', 'app.enableShutdownHooks();\nawait app.listen');
  const mount = `app.use('/jobs', dashboard(app.get(RaftNode), { token: '${TOKEN}', controls: true }));`;
  edit('src/main.ts', 'await app.listen', `app.enableCors();\n${mount}\nawait app.listen`);
  edit('src/main.ts', 'async function', `${DASHBOARD_IMPORTS}\nasync function`);
});

test("the Nest CLI's default unit tests still pass after RaftModule is added", async () => {
  expect(await project.exec('npm', 'test')).toMatch(/Tests: +1 passed, 1 total/);
});

test("two copies of the Nest CLI's default e2e test can run in parallel", async () => {
  project.write('test/copy.e2e-spec.ts', project.read('test/app.e2e-spec.ts'));
  const output = await project.exec('npm', 'run', 'test:e2e', '--', '--maxWorkers=2');
  expect(output).toMatch(/Tests: +2 passed, 2 total/);
  expect(output).not.toMatch(/did not exit|failed to exit/);
  expect(existsSync(join(project.root, '.raftbeat'))).toBe(false);
});

test('Jest finds no open handles after the e2e test of a NestJS application', async () => {
  const output = await project.exec('npm', 'run', 'test:e2e', '--', '--detectOpenHandles');
  expect(output).not.toContain('open handle');
});

test('a built NestJS service serves the dashboard, and hands its scheduled job over on SIGTERM', async () => {
  await project.exec('npm', 'run', 'build');
  const instances = await project.startCluster([process.execPath, 'dist/main.js'], {
    JEST_WORKER_ID: '1',
    NODE_ENV: 'test',
  });
  const [leader, others] = await splitBy(instances, /report sent/);
  expect(leader.run.output).toContain(`LOG [Raft] raftbeat: ${leader.ip} is now the leader`);
  await expectWorkingDashboard(instances.map(({ url }) => url));
  leader.run.signal('SIGTERM');
  await leader.run.ends();
  expect(leader.run.output).toContain(`${leader.ip} is no longer the leader`);
  await splitBy(others, /report sent/);
});
