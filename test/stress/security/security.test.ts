import { connect } from 'node:net';
import type { RaftRequest } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import type { Receive, Transport } from '../../../src/runtime/transport.js';
import { PATIENCE_MS } from '../../support/patience.js';
import { answerPeer, cleanups, dial, PEER, received, SNAPSHOT } from '../../unit/transports/http-kit.js';
import { wayTo } from '../../unit/transports/way.js';
import { prototypes } from '../fuzz/hostile.js';
import { forged, forgedAsOriginal } from './forged.js';
import { GROUNDS, type Ground, type Sides } from './grounds.js';
import { odd } from './odd.js';
import { OTHERS, victim } from './victim.js';

const TERM = 1_000_000;
const KEY = 'com.alibaba.nacos.naming.domains.meta.forged';
/** For what a busy machine takes long for. */

/** What `ip` could ask for on this ground. */
function asked({ rules }: Ground, ip: string): readonly RaftRequest[] {
  return (rules === 'nacos' ? forgedAsOriginal : forged)(ip, TERM, KEY);
}

/** Starts a transport that only asks. */
async function started(transport: Transport, ip: string, receive: Receive = answerPeer): Promise<Transport> {
  cleanups.push(() => transport.stop());
  await transport.start(ip, receive);
  return transport;
}

/** What came back, or the code of the error. */
function ask(transport: Transport, to: string, request: RaftRequest = PEER): Promise<unknown> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  return transport.request(to, request, { signal }).catch(({ code }) => code);
}

/** A node that is attacked, and a member that is not. */
async function attacked(ground: Ground) {
  const sides = await ground.open();
  const options = ground.rules === 'nacos' ? { rules: ground.rules } : { registry: true };
  const target = await victim(await sides.newIp(), await sides.newMember(), options);
  const friend = await started(await sides.newMember(), await sides.newIp());
  // A connection, or the word of a broker, may take longer than peers wait for it: this machine has to do all the attacks, too.
  const isServed = (): Promise<void> =>
    vi.waitFor(async () => {
      expect(await ask(friend, target.ip, { type: 'peer' })).toMatchObject({ ip: target.ip });
    }, PATIENCE_MS);
  return { ...target, sides, friend, isServed };
}

const all = GROUNDS.map((ground) => [ground.name, ground] as const);

describe.each(all.filter(([, { lacking }]) => lacking !== null))('Over %s', (_, ground) => {
  test(`nobody without ${ground.lacking} moves a term, a vote, the leader or data, by whatever name`, async () => {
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

  test('what was overheard is received by nobody a second time: not here, not by another, not after a restart', async () => {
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

/** One member asks another, and an enemy on the way between them hears it; a third is not asked. */
async function overheard(ground: Ground, sides: Sides) {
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
  const way = await wayTo(target);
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
  test('who is no member moves nothing, and neither does what no peer would send', async () => {
    const { ip, look, friend, isServed } = await attacked(ground);
    const before = { look: look(), prototypes: prototypes() };
    for (const request of [...asked(ground, 'x:1'), ...odd(asked(ground, OTHERS[0]))])
      expect(await ask(friend, ip, request)).not.toMatchObject({ granted: true });
    expect({ look: look(), prototypes: prototypes() }).toEqual(before);
    await isServed();
  });
});

test.each(all.filter(([, { lacking }]) => lacking === null))(
  'Over %s whoever calls itself a member is taken for it: the network must be closed to others',
  async (_, ground) => {
    const { ip, node, friend } = await attacked(ground);
    await ask(friend, ip, asked(ground, OTHERS[0])[0]);
    expect(node.leader?.ip).toBe(OTHERS[0]);
  },
);

/** Beginnings of what a client could send, at which it stops. */
const BEGINNINGS = [
  '',
  'GET /raft',
  'GET /raft/peer HTTP/1.1\r\nhost: x\r\nx-slow: ',
  'POST /raft/beat HTTP/1.1\r\nhost: x\r\ncontent-type: application/vnd.raftbeat+json\r\ncontent-length: 99\r\n\r\n{',
  'POST /nacos/v1/ns/raft/beat HTTP/1.1\r\nhost: x\r\ncontent-length: 99\r\n\r\n{',
  '\x16\x03\x01\x02\x00\x01',
];
const EACH = 4;

test('A client that connects and sends nothing, or only half, is disconnected, and keeps nobody waiting meanwhile', async () => {
  const open = GROUNDS.filter(({ hasAddress }) => hasAddress).map(async (ground) => {
    const { ip, isServed } = await attacked(ground);
    const sockets = Array.from({ length: EACH }, () => BEGINNINGS.map((text) => begin(ip, text))).flat();
    for (let count = 0; count < EACH; count++) await isServed();
    await Promise.all(sockets);
    await isServed();
  });
  await Promise.all(open);
});

let begun = 0;

/** Connects and sends `text`; one in two then ends its side. Resolved when the server has cut it off. */
function begin(ip: string, text: string): Promise<unknown> {
  const [host, port] = ip.split(':');
  const socket = connect({ host: host ?? '', port: Number(port), allowHalfOpen: true });
  cleanups.push(() => socket.destroy());
  socket.on('end', () => socket.end()).write(text, 'latin1');
  if (begun++ % 2 === 0) socket.end();
  return received(socket);
}
