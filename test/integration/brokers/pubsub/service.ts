// A service on MQTT. It appends its job's fencing token to a journal, and serves the deploy gate and registry writes.
import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import mqtt from 'mqtt';
import { checkVoters } from 'raftbeat';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { PubSubTransport, type PubSubTransportOptions } from 'raftbeat/pubsub';

const { BUS_URL = '', JOURNAL = '', PORT, REGISTRY, RELEASE, UNSIGNED } = process.env;

const options = { queueQoSZero: false, keepalive: 5, connectTimeout: 5_000 };
const client = (await mqtt.connectAsync(BUS_URL, options)).on('error', console.error);
const transport = new PubSubTransport({
  secret: secretsFromEnv(),
  unsigned: UNSIGNED as PubSubTransportOptions['unsigned'],
  publish: (text) => client.publishAsync('raft', text),
  async subscribe(onMessage) {
    const listener = (_topic: string, body: Buffer): void => onMessage(body);
    await client.subscribeAsync('raft');
    client.on('message', listener);
    return () => client.off('message', listener).unsubscribeAsync('raft');
  },
});
if (RELEASE === 'broken')
  transport.request = () => {
    throw new Error('this release cannot send');
  };

const raft = fromEnv({ transport, registry: REGISTRY === 'on' });
await raft.start();
const admin = createServer(async ({ method, url = '' }, response) => {
  const result = method === 'PUT' ? write(new URLSearchParams(url.slice(1))) : checkVoters(raft);
  response.end(JSON.stringify(await result));
});
admin.listen(Number(PORT), '127.0.0.1', () => console.log('listening'));
await raft.whileLeader(async ({ signal, fencingToken }) => {
  while (!signal.aborted) {
    appendFileSync(JOURNAL, `${raft.ip} ${fencingToken}\n`);
    await delay(50);
  }
});

/** Returns this node's entries after the write, or null if it failed. */
async function write(query: URLSearchParams): Promise<object | null> {
  const key = query.get('key') ?? '';
  try {
    await raft.publish(key, query.get('value'));
  } catch (error) {
    console.error(String(error));
    return null;
  }
  while (raft.getDatum(key) === null) await delay(10);
  return Object.fromEntries(raft.keys('test/').map((each) => [each, raft.getDatum(each)?.value]));
}
