import { expect, test } from 'vitest';
import { PATIENCE_MS } from '../../support/patience.ts';
import { type Kind, META, MixedCluster } from './cluster.ts';

const name = 'shop@@billing';
const SERVICE = `public##${name}`;
const KEY = META + name;
const LIST_KEY = `com.alibaba.nacos.naming.iplist.${SERVICE}`;
const INSTANCES = [{ ip: '127.0.0.8' }, { ip: '127.0.0.9', clusterName: 'east' }];
const ADDRESSES = INSTANCES.map(({ ip }) => ip);

/** Starts the cluster, and stores a service as Nacos does when clients register. Returns the leader. */
async function register(cluster: MixedCluster, kind: Kind): Promise<string> {
  await cluster.start(...cluster.ips);
  const leader = await cluster.leaderOf(kind);
  await cluster.publish(leader, KEY, { name, namespaceId: 'public', clusterMap: {} });
  await cluster.settled([KEY]);
  await cluster.publish(leader, LIST_KEY, { instanceList: INSTANCES });
  await cluster.settled([LIST_KEY]);
  return leader;
}

test.each<Kind>(['raftbeat', 'original'])(
  'Nacos still lists the instances after raftbeat publishes their service in any namespace (leader: %s)',
  async (kind) => {
    await using cluster = await MixedCluster.of('raftbeat', 'original', 'original');
    const [node = '', server = ''] = cluster.ips;
    const leader = await register(cluster, kind);
    for (const key of [KEY.replace('public', 'dev'), KEY]) {
      await cluster.callPublish(node, key, { name });
      await cluster.settled([key]);
      expect(await cluster.instances(server, SERVICE), key).toEqual(ADDRESSES);
    }
    await cluster.publish(leader, KEY, { name });
    await cluster.settled([KEY]);
    expect(await cluster.instances(server, SERVICE), "a server's write is not completed").toEqual([]);
  },
);

test('Nacos still lists the instances after raftbeat rolls back an edit of their service', async () => {
  await using cluster = await MixedCluster.of('original', 'raftbeat', 'raftbeat', 'raftbeat');
  const [server = '', ...nodes] = cluster.ips;
  const leader = await register(cluster, 'raftbeat');
  for (const ip of nodes) if (ip !== leader) await cluster.kill(ip);
  const clusterMap = { DEFAULT: { name: 'DEFAULT' }, east: { name: 'east' } };
  await expect(cluster.publish(leader, KEY, { name, clusterMap })).rejects.toThrow('majority');
  await expect
    .poll(() => cluster.values(server, [KEY]), { timeout: PATIENCE_MS })
    .toMatchObject([{ namespaceId: 'public' }]);
  expect(await cluster.instances(server, SERVICE)).toEqual(ADDRESSES);
});
