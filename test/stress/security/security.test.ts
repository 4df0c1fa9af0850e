import { connect } from 'node:net';
import type { RaftRequest } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import type { Receive, Transport } from '../../../src/runtime/transport.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { answerPeer, cleanups, dial, PEER, received, SNAPSHOT } from '../../support/transports/http.ts';
import { proxyTo } from '../../support/transports/proxy.ts';
import { prototypes } from '../fuzz/hostile.ts';
import { forged, forgedForNacos } from './forged.ts';
import { withInvalidValues } from './invalid-values.ts';
import { OTHERS, startNodeUnderTest } from './node-under-test.ts';
import { SETUPS, type Setup, type TransportFactory } from './setups.ts';

const TERM = 1_000_000;
const KEY = 'com.alibaba.nacos.naming.domains.meta.forged';

/** Returns the state-changing requests that the setup's transport can carry. */
function forgedRequests({ rules }: Setup, ip: string): readonly RaftRequest[] {
  return (rules === 'nacos' ? forgedForNacos : forged)(ip, TERM, KEY);
}

/** Starts a transport for use as a client. */
async function startTransport(
  transport: Transport,
  ip: string,
  receive: Receive = answerPeer,
): Promise<Transport> {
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
async function startWithMember(setup: Setup) {
  const factory = await setup.open();
  const options = setup.rules === 'nacos' ? { rules: setup.rules } : { registry: true };
  const target = await startNodeUnderTest(await factory.newIp(), await factory.newMember(), options);
  const member = await startTransport(await factory.newMember(), await factory.newIp());
  // Retries, because the test's own load can make a connection or broker reply time out.
  const expectServing = (): Promise<void> =>
    vi.waitFor(async () => {
      expect(await ask(member, target.ip, { type: 'peer' })).toMatchObject({ ip: target.ip });
    }, PATIENCE_MS);
  return { ...target, factory, member, expectServing };
}

const all = SETUPS.map((setup) => [setup.name, setup] as const);

describe.each(all.filter(([, { credential }]) => credential !== null))('over %s', (_, setup) => {
  test(`a client without ${setup.credential} cannot change a node's state`, async () => {
    const { ip, captureState, factory, expectServing } = await startWithMember(setup);
    const before = captureState();
    for (const outsider of await factory.newOutsiders()) {
      await startTransport(outsider, 'an-outsider');
      for (const name of [...OTHERS, ip, 'x:1'])
        for (const request of forgedRequests(setup, name)) {
          const answer = await ask(outsider, ip, request);
          const code = typeof answer === 'string' ? answer : (answer as { code?: string }).code;
          expect(['UNAUTHORIZED', 'UNREACHABLE', 'BAD_REPLY']).toContain(code);
        }
    }
    expect(captureState()).toEqual(before);
    await expectServing();
  });

  test('a captured request cannot be replayed to the same node, to a different node, or after a restart', async () => {
    const factory = await setup.open();
    const { ips, bytes, receivers, restart } = await captureRequest(setup, factory);
    const [sender, target, other] = ips;
    expect(receivers).toEqual([target]);
    for (const to of [target, other, sender]) await replay(to);
    await restart();
    await replay(target);
    expect(receivers).toEqual([target]);

    async function replay(to: string): Promise<void> {
      const socket = dial(to);
      socket.end(Buffer.concat(bytes));
      await received(socket);
    }
  });
});

/** Starts three members, and captures the bytes of a request from the first to the second. */
async function captureRequest(setup: Setup, factory: TransportFactory) {
  const ips = [await factory.newIp(), await factory.newIp(), await factory.newIp()] as const;
  const receivers: string[] = [];
  const bytes: Buffer[] = [];
  const receiveAs =
    (ip: string): Receive =>
    async () => {
      receivers.push(ip);
      return SNAPSHOT;
    };
  const [, target, other] = ips;
  const proxy = await proxyTo(target);
  proxy.passed = (data) => bytes.push(data);
  const sender = await factory.newMember((ip) => (ip === target ? proxy.ip : ip));
  const receiver = await startTransport(await factory.newMember(), target, receiveAs(target));
  await startTransport(await factory.newMember(), other, receiveAs(other));
  await startTransport(sender, ips[0], receiveAs(ips[0]));
  const request = setup.rules === 'nacos' ? forgedRequests(setup, ips[0])[0] : PEER;
  await ask(sender, target, request);
  const restart = async (): Promise<void> => {
    await receiver.stop();
    await receiver.start(target, receiveAs(target));
  };
  return { ips, bytes, receivers, restart };
}

describe.each(all)('over %s', (_, setup) => {
  test('requests from non-members and malformed requests change nothing', async () => {
    const { ip, captureState, member, expectServing } = await startWithMember(setup);
    const before = { state: captureState(), prototypes: prototypes() };
    for (const request of [
      ...forgedRequests(setup, 'x:1'),
      ...withInvalidValues(forgedRequests(setup, OTHERS[0])),
    ])
      expect(await ask(member, ip, request)).not.toMatchObject({ granted: true });
    expect({ state: captureState(), prototypes: prototypes() }).toEqual(before);
    await expectServing();
  });
});

test.each(all.filter(([, { credential }]) => credential === null))(
  '%s trusts any client that claims a member id, so it needs a private network',
  async (_, setup) => {
    const { ip, node, member } = await startWithMember(setup);
    await ask(member, ip, forgedRequests(setup, OTHERS[0])[0]);
    expect(node.leader?.ip).toBe(OTHERS[0]);
  },
);

/** Incomplete requests. */
const PARTIAL_REQUESTS = [
  '',
  'GET /raft',
  'GET /raft/peer HTTP/1.1\r\nhost: x\r\nx-slow: ',
  'POST /raft/beat HTTP/1.1\r\nhost: x\r\ncontent-type: application/vnd.raftbeat+json\r\ncontent-length: 99\r\n\r\n{',
  'POST /nacos/v1/ns/raft/beat HTTP/1.1\r\nhost: x\r\ncontent-length: 99\r\n\r\n{',
  '\x16\x03\x01\x02\x00\x01',
];
const CLIENTS_PER_REQUEST = 4;

test('a node disconnects silent and stalled clients, and keeps serving other clients meanwhile', async () => {
  const open = SETUPS.filter(({ hasAddress }) => hasAddress).map(async (setup) => {
    const { ip, expectServing } = await startWithMember(setup);
    const sockets = Array.from({ length: CLIENTS_PER_REQUEST }, () =>
      PARTIAL_REQUESTS.map((text) => sendPartialRequest(ip, text)),
    ).flat();
    for (let count = 0; count < CLIENTS_PER_REQUEST; count++) await expectServing();
    await Promise.all(sockets);
    await expectServing();
  });
  await Promise.all(open);
});

let clientCount = 0;

/**
 * Sends `text` on a new connection, and resolves when the server disconnects. Half of the clients half-close
 * their connection after sending.
 */
function sendPartialRequest(ip: string, text: string): Promise<unknown> {
  const [host, port] = ip.split(':');
  const socket = connect({ host: host ?? '', port: Number(port), allowHalfOpen: true });
  cleanups.push(() => socket.destroy());
  socket.on('end', () => socket.end()).write(text, 'latin1');
  if (clientCount++ % 2 === 0) socket.end();
  return received(socket);
}
