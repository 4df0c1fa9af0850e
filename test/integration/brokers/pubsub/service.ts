// A service on MQTT. It appends its job's fencing token to a journal, and serves the deploy gate.
import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import mqtt from 'mqtt';
import { checkVoters } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';

const { BUS_URL = '', JOURNAL = '', PORT, RELEASE } = process.env;

const client = (await mqtt.connectAsync(BUS_URL, { queueQoSZero: false })).on('error', console.error);
const transport = new PubSubTransport({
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

const raft = fromEnv({ transport });
await raft.start();
const admin = createServer(async (_request, response) =>
  response.end(JSON.stringify(await checkVoters(raft))),
);
admin.listen(Number(PORT), '127.0.0.1', () => console.log('listening'));
await raft.whileLeader(async ({ signal, fencingToken }) => {
  while (!signal.aborted) {
    appendFileSync(JOURNAL, `${raft.ip} ${fencingToken}\n`);
    await delay(50);
  }
});
