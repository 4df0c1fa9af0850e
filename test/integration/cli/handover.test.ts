import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { PATIENCE_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { gate } from '../../support/promises.ts';
import { cleanups, raftbeat } from './kit.ts';

test('`raftbeat state` succeeds during a handover, and says what the leader is waiting for', async () => {
  const members = await freeAddresses(3);
  const options = { members, leaderTimeoutMs: 2_000, handoverMs: PATIENCE_MS, clock: runningClock() };
  const nodes = members.map((ip) => new RaftNode({ ip, transport: new HttpTransport(), ...options }));
  const step = gate();
  for (const node of nodes)
    cleanups.push(() => {
      step.open();
      return node.stop();
    });
  await Promise.all(nodes.map((node) => node.start()));
  const [known] = await Promise.all(nodes.map((node) => node.waitForLeader()));
  const leader = nodes.find(({ ip }) => ip === known?.ip) as RaftNode;
  await leader.elect();
  await new Promise<void>((started) => {
    const job = (): Promise<void> => {
      started();
      return step.shut;
    };
    void leader.whileLeader(job, { name: 'poll' });
  });
  void leader.stop();

  for (const ip of members)
    expect(await raftbeat(['state', ip])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(
        `${leader.ip} is handing over leadership. It is waiting for the whileLeader job "poll"`,
      ),
    });
});
