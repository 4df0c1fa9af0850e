import { afterAll, beforeAll, describe } from 'vitest';
import { hasPostgres, type Postgres, startPostgres } from '../../../support/servers/postgres.js';
import { Project } from '../project.js';
import { testDeploys } from './deploys.js';
import { testShutdown, testStartup } from './lifecycle.js';
import { scaffold, type Versions } from './scaffold.js';
import { testJest, testService } from './service.js';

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
