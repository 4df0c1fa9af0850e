// One node of the signed cluster, and one of the unsigned. They share a process, because processes differ in speed.
import { join } from 'node:path';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { PubSubTransport } from 'raftbeat/pubsub';
import { createClient } from 'redis';
import { serve } from '../../support/worker.ts';
import { load, type Order, VALUE_BYTES } from '../registry/load.ts';
import { secretOptionsOf, type Variant } from './variants.ts';

/** Only `a` can lead. */
const MEMBERS = [{ ip: 'a' }, { ip: 'b', priority: 0 }, { ip: 'c', priority: 0 }];
const VALUE = 'x'.repeat(VALUE_BYTES - 2);

const [ip = '', url = '', directory = ''] = process.argv.slice(2);
const client = createClient({ url });
const subscriber = client.duplicate();
const nodes = { unsigned: createNode('unsigned'), signed: createNode('signed') };

function createNode(variant: Variant): RaftNode {
  const transport = new PubSubTransport({
    ...secretOptionsOf(variant),
    publish: (text) => client.publish(variant, text),
    async subscribe(onMessage) {
      await subscriber.subscribe(variant, onMessage);
      return () => subscriber.unsubscribe(variant, onMessage);
    },
  });
  const store = new FileStore(join(directory, `${variant}-${ip}`));
  return new RaftNode({ ip, members: MEMBERS, transport, store, registry: true, preset: 'service' });
}

const calls = {
  async start(): Promise<void> {
    await Promise.all([client.connect(), subscriber.connect()]);
    await Promise.all(Object.values(nodes).map((node) => node.start().then(() => node.waitForLeader())));
  },
  async writesPerSecond({ variant, ...order }: Order & { readonly variant: Variant }): Promise<number> {
    const { opsPerSecond, errors } = await load((key) => nodes[variant].publish(key, VALUE), order);
    if (errors > 0) throw new Error(`${errors} ${variant} writes failed`);
    return opsPerSecond;
  },
};

export type MemberCalls = typeof calls;
serve(calls);
