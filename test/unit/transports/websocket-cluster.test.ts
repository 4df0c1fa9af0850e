import { RaftNode } from 'raftbeat';
import { WebSocketTransport } from 'raftbeat/websocket';
import { expect, test } from 'vitest';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { cleanups } from '../../support/transports/http.ts';

test('a WebSocket cluster elects a leader, replicates, transfers leadership and fails over', async () => {
  const clock = new PatientClock();
  const members = await freeAddresses(3);
  const nodes = members.map((ip) => {
    const transport = new WebSocketTransport({ secret: 'shared by all members' });
    return new RaftNode({ ip, clock, members, transport, registry: true, releaseOnDisconnect: true });
  });
  cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.start()));
  const leaderOf = async (peers: readonly RaftNode[]): Promise<RaftNode> => {
    await clock.until(() => peers.some((node) => node.isLeader()));
    return peers.find((node) => node.isLeader()) as RaftNode;
  };

  const first = await leaderOf(nodes);
  await clock.during(first.publish('key', 'one'));
  const other = nodes.find((node) => node !== first) as RaftNode;
  await clock.during(first.resign(other.ip));
  expect(await leaderOf(nodes.filter((node) => node !== first))).toBe(other);
  expect((await clock.during(first.readDatum('key')))?.value).toBe('one');
  await clock.during(other.stop());
  const rest = nodes.filter((node) => node !== other);
  const last = await leaderOf(rest);
  await clock.during(last.publish('key', 'two'));
  for (const node of rest) expect((await clock.during(node.readDatum('key')))?.value).toBe('two');
});
