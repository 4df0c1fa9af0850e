import { beforeAll, describe } from 'vitest';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import type { Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { runLeaseSuite } from '../schedules/run-lease/suite.ts';
import { describeOnKubernetes } from './cluster.ts';

describeOnKubernetes('with runLeaseMs on Kubernetes,', ({ cluster, account }) => {
  runLeaseSuite({ url: () => account().url, restart: (downMs) => cluster().restart(downMs) });
});

const bin = await findMongo();

describe.skipIf(bin === null)('with runLeaseMs on MongoDB,', () => {
  let server: Server;
  beforeAll(async () => {
    const [directory, remove] = await makeDirectory();
    server = await startMongod(bin!, directory);
    return () => server.end().then(remove);
  });
  runLeaseSuite({
    url: () => `mongodb://${server.address}/test`,
    restart: (downMs) => server.restart(downMs),
  });
});
