import { expect, test } from 'vitest';
import { type Kind, META, MixedCluster } from './cluster.ts';
import { Publishers } from './publishers.ts';

/**
 * Each publish adds 100 to the term. The test allows the nodes' terms to differ by less than this step,
 * because a Nacos peer can miss an election while it is down. An election adds only 1 to the term.
 */
const TERM_STEP = 100;

/** Returns realistically long keys. A request for 50 such keys exceeds Tomcat's URL limit. */
const longNames = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => META + `${at}-`.padEnd(120, 'long.name.'));

test.each<Kind>(['raftbeat', 'original'])(
  'when the leader of a mixed raftbeat/Nacos cluster is killed, no acknowledged write is lost (leader: %s)',
  async (kind) => {
    await using cluster = await MixedCluster.of('raftbeat', 'original', 'original');
    await cluster.start(...cluster.ips);
    const leader = await cluster.leaderOf(kind);
    const publishers = new Publishers(cluster, leader);
    await publishers.acknowledge(200);
    await cluster.kill(leader);
    await publishers.ended;
    const next = await cluster.leader();
    const newKeys = ['a', 'b', 'c'].map((name) => `${META}new-${name}`);
    for (const name of newKeys) await cluster.publish(next, name, { name });
    await cluster.start(leader);
    const keys = [...publishers.acknowledged, ...newKeys];
    expect(await cluster.settled(keys)).toEqual(keys.map((name) => ({ name })));
  },
);

test('all nodes agree on the last value and the term after 60 concurrent writes to one key', async () => {
  await using cluster = await MixedCluster.of('raftbeat', 'original', 'original');
  await cluster.start(...cluster.ips);
  const leader = await cluster.leaderOf('raftbeat');
  const key = `${META}same`;
  await Promise.all(
    Array.from({ length: 60 }, (_, at) => cluster.publish(leader, key, { name: 'same', token: `${at}` })),
  );
  expect(await cluster.settled([key])).toEqual([{ name: 'same', token: '59' }]);
  await expect.poll(() => cluster.termGap(), { timeout: 10_000 }).toBeLessThan(TERM_STEP);
});

test('a new raftbeat node fetches 1,000 datums with long keys from a Nacos leader', async () => {
  await using cluster = await MixedCluster.of('raftbeat', 'original', 'original');
  const [joiner = '', ...others] = cluster.ips;
  await cluster.start(...others);
  const leader = await cluster.leader();
  const keys = longNames(1_000);
  for (const name of keys) await cluster.publish(leader, name, { name });
  await cluster.start(joiner);
  const all = keys.map((name) => ({ name }));
  expect(await cluster.settled(keys)).toEqual(all);
  await cluster.leaderOf('raftbeat');
  expect(await cluster.settled(keys)).toEqual(all);
});

test('a raftbeat leader rejects values that Nacos cannot parse, so that Nacos peers can still catch up', async () => {
  await using cluster = await MixedCluster.of('raftbeat', 'original', 'original');
  const [leader = '', joiner = ''] = cluster.ips;
  await cluster.start(...cluster.ips);
  await cluster.leaderOf('raftbeat');
  await cluster.killAndWipe(joiner);
  const good = `${META}good`;
  await cluster.publish(leader, good, { name: 'good' });
  const unparsable = {
    [`${META}type`]: { name: 'type', metadata: { '@type': 'java.lang.Class' } },
    [`${META}list`]: { instanceList: [] },
    [`${META}metadata`]: { name: 'metadata', metadata: ['a'] },
  };
  for (const [key, value] of Object.entries(unparsable))
    await expect(cluster.publish(leader, key, value)).rejects.toThrow(/^400 value/);
  await cluster.start(joiner);
  expect(await cluster.settled([good, ...Object.keys(unparsable)])).toEqual([
    { name: 'good' },
    null,
    null,
    null,
  ]);
});
