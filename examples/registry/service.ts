/** One process of the example. It registers itself, and then publishes orders until its parent stops it. */
import { setTimeout as delay } from 'node:timers/promises';
import { type Member, RaftNode } from 'raftbeat';
import { secretsFromEnv } from 'raftbeat/env';
import { FileStore } from 'raftbeat/file';
import { HttpTransport } from 'raftbeat/http';

/** A message from a service to its parent. */
export type Message =
  | { readonly type: 'acknowledged'; readonly key: string }
  | { readonly type: 'stopped' }
  | { readonly type: 'keys'; readonly keys: readonly string[] };

/** A command from the parent. */
export type Command = 'stop writing' | 'list keys';

const PAUSE_MS = 25;

const [ip = '', members = '[]', file = ''] = process.argv.slice(2);
const raft = new RaftNode({
  ip,
  members: JSON.parse(members) as Member[],
  transport: new HttpTransport({ secret: secretsFromEnv() }),
  store: new FileStore(file),
  registry: true,
});
let writes = true;

function send(message: Message): void {
  // The empty callback ignores the send error if the parent has exited.
  process.send?.(message, undefined, undefined, () => {});
}

/** Returns whether the write was acknowledged. An unacknowledged write may still have been committed. */
async function publish(key: string, value: unknown): Promise<boolean> {
  return raft.publish(key, value).then(
    () => true,
    () => false,
  );
}

process.on('disconnect', () => process.exit());
if (!process.connected) process.exit(); // The parent exited during startup.
process.on('SIGINT', () => {}); // Ctrl+C reaches the whole process group; the parent handles it.
process.on('message', (command: Command) => {
  if (command === 'stop writing') writes = false;
  else send({ type: 'keys', keys: raft.keys('order/') });
});
raft.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});

await raft.start();
// Registration is idempotent, so it is safe to retry.
while (!(await publish(`service/${ip}`, { pid: process.pid }))) await delay(PAUSE_MS);
for (let number = 1; writes; number++) {
  const key = `order/${process.pid}-${number}`;
  if (await publish(key, { by: ip })) send({ type: 'acknowledged', key });
  await delay(PAUSE_MS);
}
send({ type: 'stopped' });
