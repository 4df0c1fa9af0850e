/**
 * Three replicas with the dashboard, and a nightly job whose last run fails:
 *
 *     node examples/dashboard.ts
 *
 * Open one of the URLs that it prints, enter the token, read the error, and choose "Run again". The replicas
 * share a process and keep their records in memory. In production, each is a process of its own, and the
 * records are in a database, such as `inPostgres(pool, 'billing', { schema: 'public' })`.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { dashboard } from 'raftbeat/dashboard';
import { type Jobs, type ScheduleContext, startJobs } from 'raftbeat/jobs';
import { controlSchedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';

const token = randomBytes(16).toString('hex');
const record = new MemoryRecord();

/** The mail server is down for three attempts, which is all that one run gets. */
let failuresLeft = 3;

async function sendInvoices({ scheduledAt, signal }: ScheduleContext): Promise<void> {
  await sleep(300, undefined, { signal });
  if (failuresLeft-- > 0) throw new Error('the mail server answered 421 Service not available');
  console.log(`sent the invoices for ${scheduledAt.toISOString()}`);
}

async function syncPrices({ signal }: ScheduleContext): Promise<void> {
  await sleep(200 + Math.random() * 800, undefined, { signal });
}

async function startReplica(label: string): Promise<Jobs> {
  const jobs = await startJobs({ record, label, leaderTimeoutMs: 2_000 });
  jobs.on('error', ({ message }) => console.log(`${label}: ${message}`));
  jobs.schedule({ name: 'invoices', cron: '0 0 * * *', retryDelaysMs: [1_000, 1_000] }, sendInvoices);
  jobs.schedule({ name: 'prices', cron: '*/10 * * * * *' }, syncPrices);

  const server = createServer(dashboard(jobs, { token, controls: true })).listen(0, '127.0.0.1');
  await once(server, 'listening');
  console.log(`${label}: http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  return jobs;
}

const [first] = await Promise.all([startReplica('web-1'), startReplica('web-2'), startReplica('web-3')]);
console.log(`token: ${token}`);

// Start last midnight's run now, so that you need not wait for the next one.
const scheduledAt = new Date(new Date().setUTCHours(0, 0, 0, 0));
await controlSchedule(first, 'invoices').runNow({ scheduledAt });
