import { connect } from 'node:net';
import type { RaftRequest } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import type { Receive, Transport } from '../../../src/runtime/transport.js';
import { PATIENCE_MS } from '../../support/patience.js';
import { answerPeer, cleanups, dial, PEER, received, SNAPSHOT } from '../../support/transports/http.js';
import { proxyTo } from '../../support/transports/proxy.js';
import { prototypes } from '../fuzz/hostile.js';
import { forged, forgedAsOriginal } from './forged.js';
import { withInvalidValues } from './invalid-values.js';
import { SETUPS, type Setup, type Sides } from './setups.js';
import { OTHERS, victim } from './victim.js';

const TERM = 1_000_000;
const KEY = 'com.alibaba.nacos.naming.domains.meta.forged';

/** The state-changing requests that this transport can carry. */
function asked({ rules }: Setup, ip: string): readonly RaftRequest[] {
  return (rules === 'nacos' ? forgedAsOriginal : forged)(ip, TERM, KEY);
}

/** Starts a transport for use as a client. */
async function started(transport: Transport, ip: string, receive: Receive = answerPeer): Promise<Transport> {
  cleanups.push(() => transport.stop());
  await transport.start(ip, receive);
  return transport;
}

/** Resolves with the reply or the error code. */
function ask(transport: Transport, to: string, request: RaftRequest = PEER): Promise<unknown> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  return transport.request(to, request, { signal }).catch(({ code }) => code);
}

/** Starts the node under test and a legitimate member. */
async function attacked(ground: Setup) {
  const sides = await ground.open();
  const options = ground.rules === 'nacos' ? { rules: ground.rules } : { registry: true };
  const target = await victim(await sides.newIp(), await sides.newMember(), options);
  const friend = await started(await sides.newMember(), await sides.newIp());
  // Retries, because the test's own load can make a connection or broker reply time out.
  const isServed = (): Promise<void> =>
    vi.waitFor(async () => {
      expect(await ask(friend, target.ip, { type: 'peer' })).toMatchObject({ ip: target.ip });
    }, PATIENCE_MS);
  return { ...target, sides, friend, isServed };
}

const all = SETUPS.map((ground) => [ground.name, ground] as const);

describe.each(all.filter(([, { lacking }]) => lacking !== null))('Over %s', (_, ground) => {
  test(`a client without ${ground.lacking} cannot change the term, vote, leader or data under any id`, async () => {
    const { ip, look, sides, isServed } = await attacked(ground);
    const before = look();
    for (const enemy of await sides.newEnemies()) {
      await started(enemy, 'an-enemy');
      for (const name of [...OTHERS, ip, 'x:1'])
        for (const request of asked(ground, name)) {
          const answer = await ask(enemy, ip, request);
          const code = typeof answer === 'string' ? answer : (answer as { code?: string }).code;
          expect(['UNAUTHORIZED', 'UNREACHABLE', 'BAD_REPLY']).toContain(code);
        }
    }
    expect(look()).toEqual(before);
    await isServed();
  });

  test('a captured request cannot be replayed to the same node, to another, or after a restart', async () => {
    const sides = await ground.open();
    const { ips, bytes, askedOf, restart } = await overheard(ground, sides);
    const [asker, target, other] = ips;
    expect(askedOf).toEqual([target]);
    for (const to of [target, other, asker]) await replay(to);
    await restart();
    await replay(target);
    expect(askedOf).toEqual([target]);

    async function replay(to: string): Promise<void> {
      const socket = dial(to);
      socket.end(Buffer.concat(bytes));
      await received(socket);
    }
  });
});

/** Captures a request between two members. A third member is not involved. */
async function overheard(ground: Setup, sides: Sides) {
  const ips = [await sides.newIp(), await sides.newIp(), await sides.newIp()] as const;
  const askedOf: string[] = [];
  const bytes: Buffer[] = [];
  const receiveAs =
    (ip: string): Receive =>
    async () => {
      askedOf.push(ip);
      return SNAPSHOT;
    };
  const [, target, other] = ips;
  const way = await proxyTo(target);
  way.passed = (data) => bytes.push(data);
  const asker = await sides.newMember((ip) => (ip === target ? way.ip : ip));
  const taker = await started(await sides.newMember(), target, receiveAs(target));
  await started(await sides.newMember(), other, receiveAs(other));
  await started(asker, ips[0], receiveAs(ips[0]));
  const request = ground.rules === 'nacos' ? asked(ground, ips[0])[0] : PEER;
  await ask(asker, target, request);
  const restart = async (): Promise<void> => {
    await taker.stop();
    await taker.start(target, receiveAs(target));
  };
  return { ips, bytes, askedOf, restart };
}

describe.each(all)('Over %s', (_, ground) => {
  test('requests from non-members and malformed requests change nothing', async () => {
    const { ip, look, friend, isServed } = await attacked(ground);
    const before = { look: look(), prototypes: prototypes() };
    for (const request of [...asked(ground, 'x:1'), ...withInvalidValues(asked(ground, OTHERS[0]))])
      expect(await ask(friend, ip, request)).not.toMatchObject({ granted: true });
    expect({ look: look(), prototypes: prototypes() }).toEqual(before);
    await isServed();
  });
});

test.each(all.filter(([, { lacking }]) => lacking === null))(
  '%s trusts any client that claims a member id, so it needs a private network',
  async (_, ground) => {
    const { ip, node, friend } = await attacked(ground);
    await ask(friend, ip, asked(ground, OTHERS[0])[0]);
    expect(node.leader?.ip).toBe(OTHERS[0]);
  },
);

/** Incomplete requests. */
const BEGINNINGS = [
  '',
  'GET /raft',
  'GET /raft/peer HTTP/1.1\r\nhost: x\r\nx-slow: ',
  'POST /raft/beat HTTP/1.1\r\nhost: x\r\ncontent-type: application/vnd.raftbeat+json\r\ncontent-length: 99\r\n\r\n{',
  'POST /nacos/v1/ns/raft/beat HTTP/1.1\r\nhost: x\r\ncontent-length: 99\r\n\r\n{',
  '\x16\x03\x01\x02\x00\x01',
];
const EACH = 4;

test('silent and stalled clients are disconnected and do not block others', async () => {
  const open = SETUPS.filter(({ hasAddress }) => hasAddress).map(async (ground) => {
    const { ip, isServed } = await attacked(ground);
    const sockets = Array.from({ length: EACH }, () => BEGINNINGS.map((text) => begin(ip, text))).flat();
    for (let count = 0; count < EACH; count++) await isServed();
    await Promise.all(sockets);
    await isServed();
  });
  await Promise.all(open);
});

let begun = 0;

/** Sends `text`; every second client then half-closes. Resolves when the server disconnects. */
function begin(ip: string, text: string): Promise<unknown> {
  const [host, port] = ip.split(':');
  const socket = connect({ host: host ?? '', port: Number(port), allowHalfOpen: true });
  cleanups.push(() => socket.destroy());
  socket.on('end', () => socket.end()).write(text, 'latin1');
  if (begun++ % 2 === 0) socket.end();
  return received(socket);
}
