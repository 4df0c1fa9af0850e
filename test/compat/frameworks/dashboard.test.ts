// The tests of NestJS and Next.js make the same checks in their own projects.
import express from 'express';
import fastify from 'fastify';
import { type Dashboard, dashboard } from 'raftbeat/dashboard';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, onTestFinished, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { expectWorkingDashboard, TOKEN } from '../../support/dashboard/mounted.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import { runningClock } from '../../support/patient-clock.ts';

function inExpress(jobs: Dashboard): Promise<string> {
  const app = express();
  app.use(express.json(), express.urlencoded());
  app.use('/jobs', jobs);
  return listen(app);
}

function inFastify(jobs: Dashboard): Promise<string> {
  const app = fastify({ forceCloseConnections: true });
  onTestFinished(() => app.close());
  const [, row = ''] = readDocument('src/docs/dashboard.md').text.split('| Fastify |');
  new Function('app', 'handler', row.split('`')[1] ?? '')(app, jobs);
  return app.listen({ host: '127.0.0.1', port: 0 });
}

test.each([
  ['Express', inExpress],
  ['Fastify', inFastify],
])('%s serves the dashboard behind a proxy', async (_, mount) => {
  const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
  const origins = ['a', 'b', 'c'].map(async (label) => {
    const raft = new Replica({ record: lease, label, leaderTimeoutMs: 1_000, clock: runningClock() });
    cleanups.push(() => raft.stop());
    await raft.start();
    void schedule(raft, { name: 'report', cron: '@yearly', record }, () => {});
    return mount(dashboard(raft, { token: TOKEN, controls: true }));
  });
  await expectWorkingDashboard(await Promise.all(origins));
  expect((await fetch(`${await origins[0]}/jobs/`)).status).toBe(200);
  expect((await fetch(`${await origins[0]}/jobs-other`)).status).toBe(404);
});
