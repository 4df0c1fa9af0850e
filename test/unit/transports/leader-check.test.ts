import { RaftNode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { freeAddresses } from '../../support/ports.ts';
import { cleanups, SECRET, send } from '../../support/transports/http.ts';
import { HTTP_BASED } from '../../support/transports/http-based.ts';

describe.each(HTTP_BASED)('%s', (_, Transport) => {
  test.each([
    ['the leader', 1, 200],
    ['a node without a quorum', 2, 503],
  ])('answers /is-leader without authentication when running on %s', async (_, size, status) => {
    const members = await freeAddresses(size);
    const [ip = ''] = members;
    const node = new RaftNode({ ip, members, transport: new Transport({ secret: SECRET }) });
    cleanups.push(() => node.stop());
    await node.start();
    if (size === 1) await node.waitForLeader();
    expect((await send(ip, '/raft/is-leader')).body).toEqual({ isLeader: size === 1 });
    for (const method of ['GET', 'HEAD', 'OPTIONS'])
      expect(await send(ip, '/raft/is-leader', { method })).toMatchObject({
        status,
        headers: { 'cache-control': 'no-store' },
      });
    expect((await send(ip, '/raft/is-leader', { method: 'POST' })).status).toBe(405);
  });
});
