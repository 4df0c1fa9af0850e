/** Runs a node of any raftbeat version, with a file store and registry clients. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { useRegistry } from '../../stress/chaos/clients.ts';
import { logLeadership } from '../../stress/chaos/leadership-log.ts';
import { withMessageLog } from '../../stress/chaos/message-log.ts';
import { Journal } from '../../stress/chaos/records.ts';
import { serve } from '../../support/worker.ts';

/** `dist` is the build directory of the version to run. */
const [dist = '', directory = '', ip = '', ...members] = process.argv.slice(2);
const { exports } = JSON.parse(readFileSync(join(dist, '../package.json'), 'utf8'));
const load = (entry: string) => import(pathToFileURL(join(dist, '..', exports[entry].default)).href);
const { RaftNode }: typeof import('raftbeat') = await load('.');
const { FileStore }: typeof import('raftbeat/file') = await load('./file');
const { HttpTransport }: typeof import('raftbeat/http') = await load('./http');

const journal = new Journal(join(directory, `${ip}.jsonl`));
journal.write({ is: 'start', disk: 0 });
const raft = new RaftNode({
  ip,
  members,
  transport: withMessageLog(ip, new HttpTransport({ secret: 'shared by both versions' }), journal),
  store: new FileStore(join(directory, ip)),
  registry: true,
});
raft.on('error', ({ code, message }) => journal.write({ is: 'error', code, message }));

/** Retries until a leader completes the call. */
async function retry<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch {
      await delay(20);
    }
  }
}

const calls = {
  start: async () => {
    await raft.start();
    logLeadership(raft, journal);
    useRegistry(raft, journal);
  },
  stop: async () => raft.stop(),
  publish: async (key: string) => retry(() => raft.publish(key, ip)),
  read: async (key: string) => retry(() => raft.readDatum(key)),
};
export type MemberCalls = typeof calls;
serve(calls);
