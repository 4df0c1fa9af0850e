import { RaftNode, type RaftRequest, type RequestOptions } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { cleanups, raftbeat } from './kit.ts';

function withoutData({ data: _, ...heartbeat }: RaftRequest & { type: 'beat' }): RaftRequest {
  return heartbeat;
}

test("`raftbeat state` fails and prints the leader's health while the leader's removal is pending", async () => {
  const ips = await freeAddresses(3);
  const members = ips.map((ip, index) => ({ ip, priority: index < 2 ? 1 : 0 }));
  let deprived: string | null = null;
  /** Does not deliver registry data to the node `deprived`. */
  class LossyTransport extends HttpTransport {
    override request(to: string, request: RaftRequest, options: RequestOptions) {
      const isLost = to === deprived && request.type === 'beat' && request.data?.batches?.length;
      return super.request(to, isLost ? withoutData(request) : request, options);
    }
  }
  async function start(ip: string): Promise<RaftNode> {
    const transport = new LossyTransport({ remoteOrders: true });
    const clock = runningClock();
    const node = new RaftNode({ ip, members, transport, clock, registry: true, leaderTimeoutMs: 2_000 });
    cleanups.push(() => node.stop());
    await node.start();
    return node;
  }
  const nodes = await Promise.all(ips.map(start));
  const { ip } = await nodes[0]!.waitForLeader();
  const [leader, successor, witness] = ip === ips[0] ? nodes : [nodes[1], nodes[0], nodes[2]];
  await leader!.publish('k', 1);
  await expect.poll(() => successor!.getDatum('k')).not.toBeNull();

  // The removal needs the successor, which acknowledges heartbeats but receives no data.
  deprived = successor!.ip;
  expect(await raftbeat(['members', ip, '--remove', ip, '--timeout', '3000'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the command may still take effect'),
  });
  await expect.poll(() => witness!.members).toHaveLength(2);

  for (const args of [[ip], [witness!.ip], ['--voters', witness!.ip], ['--local', ip]])
    expect(await raftbeat(['state', ...args]), args.join(' ')).toMatchObject({
      code: 1,
      stdout: expect.stringContaining(`There is no leader. ${ip} is being removed`),
      stderr: expect.stringContaining(`${ip} is being removed, so no job runs`),
    });
});
