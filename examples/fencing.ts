/**
 * Fencing tokens. If the leader is paused in the middle of its work, another node is elected, and the
 * database rejects the old leader's late write. Run this once for each address, pause the leader with
 * SIGSTOP, and resume it with SIGCONT:
 *
 *     export NODE_ENV=development M=127.0.0.1:3001,127.0.0.1:3002,127.0.0.1:3003
 *     node examples/fencing.ts 127.0.0.1:3001 $M redis://127.0.0.1:6379
 *
 * The last argument can also be a `postgres://` or `mongodb://` URL, or the HTTP URL of an S3 object. To keep the
 * demonstration short, the nodes have a 500 ms election timeout, no secret, and no store, so their tokens start
 * again at 1 if all of them restart. In a service, use `fromEnv`.
 */
import { setTimeout as work } from 'node:timers/promises';
import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import type { Guarded } from './fencing/guarded.ts';
import { inMongo } from './fencing/mongodb.ts';
import { inPostgres } from './fencing/postgres.ts';
import { inRedis } from './fencing/redis.ts';
import { inS3 } from './fencing/s3.ts';

const WORK_MS = 500;

const [ip = '127.0.0.1:3001', members = ip, url = 'redis://127.0.0.1:6379'] = process.argv.slice(2);
const report = await open(url);
const raft = new RaftNode({
  ip,
  members: members.split(','),
  transport: new HttpTransport(),
  stopOnSignals: true,
});
await raft.start();
console.log(`${ip} started`);

await raft.whileLeader(async ({ signal, fencingToken }) => {
  console.log(`elected with fencing token ${fencingToken}`);
  for (let line = 1; !signal.aborted; line++) {
    console.log(`working on line ${line}`);
    await work(WORK_MS);
    const isWritten = await report.write(fencingToken, `line ${line} of ${ip}`).catch((error) => {
      // The store may be restarting. Throwing would hand over to a node with the same problem.
      console.error(`could not write line ${line}: ${error}`);
    });
    // Do not just return: a scheduled run would then be stored as a success.
    if (isWritten === false) throw new Error(`rejected: token ${fencingToken} is stale`);
    if (isWritten) console.log(`wrote line ${line}`);
  }
});
await report.close();

function open(text: string): Promise<Guarded> {
  // A MongoDB URL can list several hosts, which URL.parse() rejects.
  if (/^mongodb(\+srv)?:/.test(text)) return inMongo(text);
  const url = URL.parse(text);
  if (url?.protocol === 'redis:' || url?.protocol === 'rediss:') return inRedis(url.href);
  if (url?.protocol === 'postgres:' || url?.protocol === 'postgresql:') return inPostgres(text);
  // fetch() rejects a URL with a password, and quotes it in the error.
  if ((url?.protocol === 'http:' || url?.protocol === 'https:') && !url.password) return inS3(text);
  throw new Error(
    'the last argument must be a Redis, PostgreSQL or MongoDB URL, or an HTTP URL without a password',
  );
}
