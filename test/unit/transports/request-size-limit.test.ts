import { type PeerSnapshot, RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { expect, test } from 'vitest';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { cleanups, rejection } from '../../support/transports/http.ts';

/** Returns a string of `count` characters, each of which takes three bytes in UTF-8. */
const characters = (count: number): string => '\u6c49'.repeat(count);
const bodyLimitBytes = 50_000;

test.each([
  ['http', () => new HttpTransport({ bodyLimitBytes })],
  ['websocket', () => new WebSocketTransport({ bodyLimitBytes })],
])('over %s, the request size limit applies to each concurrent write separately', async (_, create) => {
  const clock = new PatientClock();
  const members = await freeAddresses(2);
  const nodes = members.map(
    (ip) => new RaftNode({ ip, clock, members, transport: create(), registry: true }),
  );
  cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.start()));
  const known = Promise.all(nodes.map((node) => node.waitForLeader()));
  const [{ ip, term }] = (await clock.during(known)) as [PeerSnapshot];
  for (const node of nodes) {
    expect((await clock.during(rejection(node.publish('key', characters(20_000))))).code).toBe('TOO_LARGE');
    const writes = ['a', 'b', 'c'].map((key) => node.publish(key, characters(15_000)));
    expect(await clock.during(Promise.all(writes))).toHaveLength(3);
    expect(node.leader).toMatchObject({ ip, term });
  }
});
