// A service as the previous release's manual sets it up. It runs unchanged on whichever version is installed.
import { createServer } from 'node:http';
import { resolve } from 'node:path';
import { checkVoters } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { FileGroupStore } from 'raftbeat/file';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport } from 'raftbeat/http';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';

const { KIND, SHARES_SERVER, APP_PORT, DATABASE_URL, RAFTBEAT_ADDRESS, RAFTBEAT_MEMBERS } = process.env;
const leaderTimeoutMs = Number(process.env.RAFTBEAT_TIMEOUT_MS);
const REPORT = { name: 'report', cron: '* * * * * *', catchUp: 1_000 };

// The monotonic clock is shared by all processes of a machine.
const log = (event, value) =>
  console.log(JSON.stringify({ event, value, at: Number(process.hrtime.bigint()) }));
const report = ({ scheduledAt }) => log('run', scheduledAt.getTime());

async function lead({ fencingToken, signal }) {
  log('start', fencingToken);
  await new Promise((done) => signal.addEventListener('abort', done));
  log('end', fencingToken);
}

const server = createServer(async (_request, response) => {
  const { ok, problems } = await checkVoters(raft);
  response.writeHead(ok ? 200 : 503).end(problems.join('\n'));
}).unref();
const http = SHARES_SERVER ? { server } : {};

const START = {
  async nodes() {
    const node = fromEnv({ registry: true, http });
    await node.start();
    void node.whileLeader(lead);
    void schedule(node, REPORT, report);
    return node;
  },
  async hosts() {
    const host = new RaftHost({
      ip: RAFTBEAT_ADDRESS,
      members: RAFTBEAT_MEMBERS.split(','),
      transport: new HttpTransport({ secret: process.env.RAFTBEAT_SECRET, ...http }),
      store: new FileGroupStore(resolve('groups')),
      leaderTimeoutMs,
      stopOnSignals: true,
    });
    await host.start();
    void host.group('eu').whileLeader(lead);
    host.group('us');
    return host;
  },
  async replicas() {
    const { default: pg } = await import('pg');
    const pool = new pg.Pool({ connectionString: DATABASE_URL, allowExitOnIdle: true });
    const jobs = await startJobs({
      record: inPostgres(pool, 'billing', { schema: 'public' }),
      leaderTimeoutMs,
    });
    void jobs.whileLeader(lead);
    jobs.schedule(REPORT, report);
    return jobs;
  },
};

const raft = await START[KIND]();
server.listen(Number(APP_PORT), '127.0.0.1', () => log('ready'));
