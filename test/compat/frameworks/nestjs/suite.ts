import { afterAll, beforeAll, describe } from 'vitest';
import { hasPostgres, type Postgres, startPostgres } from '../../../support/servers/postgres.ts';
import { Project } from '../project.ts';
import { testDeploys } from './deploys.ts';
import { testShutdown, testStartup } from './lifecycle.ts';
import { scaffold, type Versions } from './scaffold.ts';
import { testJest, testService } from './service.ts';

/**
 * Defines the tests of one major version of NestJS. They share one installed and compiled project.
 */
export async function testNest(versions: Versions): Promise<void> {
  const project = new Project();
  beforeAll(() => scaffold(project, versions), 600_000);
  afterAll(() => project.remove());

  testJest(project);
  testService(project);
  testStartup(project);

  describe.runIf(await hasPostgres())('with PostgreSQL', () => {
    let postgres: Postgres;
    beforeAll(async () => {
      postgres = await startPostgres();
      return () => postgres.end();
    });
    testShutdown(project, () => postgres.url);
    testDeploys(project, () => postgres.url);
  });
}
