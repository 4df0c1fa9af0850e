import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cleanups, cluster, raftbeat, SECRET } from './kit.ts';

const WITH_SECRET = { RAFTBEAT_SECRET: SECRET };

/** Writes a temporary file and returns its path. */
function file(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'raftbeat-test-'));
  cleanups.push(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'secret'), text);
  return join(folder, 'secret');
}

test('`raftbeat resign` transfers leadership, using the secret from the environment', async () => {
  const { leader, followers } = await cluster({ secret: SECRET });
  const { term } = leader;
  const { code, stdout, stderr } = await raftbeat(['resign', `http://${leader.ip}`], WITH_SECRET);
  expect([code, stderr]).toEqual([0, '']);
  const [, to] = /^\S+ resigned; (\S+) /.exec(stdout) ?? [];
  const next = followers.find(({ ip }) => ip === to);
  expect(next).toBeDefined();
  await next?.waitForLeader();
  expect([leader.isLeader(), next?.fencingToken]).toEqual([false, term + 1]);
});

test('`raftbeat resign` supports --to, --secret-file and --json', async () => {
  const { leader, followers } = await cluster({ secret: SECRET });
  const { ip, term } = leader;
  const to = followers[1].ip;
  const args = ['resign', ip, '--to', to, '--secret-file', file(`${SECRET}\n`), '--json'];
  const { code, stdout } = await raftbeat(args, { RAFTBEAT_SECRET: 'another secret of some length' });
  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toEqual({ from: ip, term, to });
  await followers[1].waitForLeader();
  expect(followers[1].isLeader()).toBe(true);
});

test.each([
  [
    'with the wrong secret',
    { secret: SECRET },
    { RAFTBEAT_SECRET: 'another secret of some length' },
    "is not signed with this node's secret",
  ],
  ['if the cluster has no secret', {}, {}, 'remoteOrders: true'],
])('`raftbeat resign` is rejected %s, and the leader is unchanged', async (_, options, env, why) => {
  const { leader } = await cluster(options);
  const { fencingToken } = leader;
  const { code, stdout, stderr } = await raftbeat(['resign', leader.ip], env);
  expect([code, stdout]).toEqual([1, '']);
  expect(stderr).toContain(why);
  expect(leader.fencingToken).toBe(fencingToken);
});

test('`raftbeat resign` needs no secret if the nodes enable `remoteOrders`', async () => {
  const { leader } = await cluster({ remoteOrders: true });
  expect(await raftbeat(['resign', leader.ip])).toMatchObject({ code: 0 });
  expect(leader.isLeader()).toBe(false);
});

test('when sent to a follower, `raftbeat resign` fails with an error that names the leader', async () => {
  const { leader, followers } = await cluster({ secret: SECRET });
  const { code, stderr } = await raftbeat(['resign', followers[0].ip], WITH_SECRET);
  expect(code).toBe(1);
  expect(stderr).toMatch(new RegExp(`${followers[0].ip} is not the leader.*${leader.ip}`));
});

test('if the requested successor is not a member, `raftbeat resign` fails and the leader stays in place', async () => {
  const { leader } = await cluster({ secret: SECRET });
  const { code, stderr } = await raftbeat(['resign', leader.ip, '--to', 'nobody:1'], WITH_SECRET);
  expect(code).toBe(1);
  expect(stderr).not.toContain('may have stepped down');
  expect(leader.isLeader()).toBe(true);
});

test('if the leadership transfer fails, `raftbeat resign` warns that the leader may have stepped down anyway', async () => {
  const { leader, followers } = await cluster({ secret: SECRET });
  await followers[0].stop();
  const { code, stderr } = await raftbeat(['resign', leader.ip, '--to', followers[0].ip], WITH_SECRET);
  expect(code).toBe(1);
  expect(stderr).toContain('may have stepped down');
});
