import * as http from 'node:http';
import * as fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { HttpAuth } from '../../../src/transports/http/auth.ts';
import { Handshake } from '../../../src/transports/websocket/handshake.ts';
import { MessageSigner } from '../../../src/transports/websocket/message-signer.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { cleanups, listening, PEER, SNAPSHOT } from '../../support/transports/http.ts';
import { introduction, peer } from '../../support/transports/websocket.ts';
import { BODY_LIMIT, message, type Piece, piece, requestIn } from './frames.ts';
import { FUZZ, prototypes } from './hostile.ts';
import {
  closeFrameIn,
  cutAt,
  headersIn,
  type RawConnection,
  rawConnection,
  statusIn,
  textsIn,
} from './raw-link.ts';
import { formatUpgrade, isValid, SECRET, upgrade } from './upgrades.ts';

const uncaught: unknown[] = [];
const onUncaught = (error: unknown): void => {
  uncaught.push(error);
};
process.on('unhandledRejection', onUncaught).on('uncaughtException', onUncaught);

afterEach(() => {
  expect(uncaught.splice(0)).toEqual([]);
});

const places = fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 4 });

/** Starts a transport and records the requests from each peer. */
async function target(secret?: string) {
  const server = http.createServer();
  const options = { server, bodyLimitBytes: BODY_LIMIT, ...(secret === undefined ? {} : { secret }) };
  const ip = await listening(server);
  const transport = new WebSocketTransport(options);
  cleanups.push(() => transport.stop());
  const received = new Map<string, string[]>();
  await transport.start(ip, async (request, from) => {
    received.set(from, [...(received.get(from) ?? []), JSON.stringify(request) ?? '']);
    return SNAPSHOT;
  });
  const connections = (): Promise<number> =>
    new Promise((resolve) => server.getConnections((_, count) => resolve(count)));
  const expectServing = async (): Promise<void> => {
    await expect.poll(connections).toBe(0);
    const other = await peer(secret === undefined ? {} : { secret });
    expect(await other.ask(ip)).toEqual(SNAPSHOT);
  };
  /** Sends a request and ignores the outcome. */
  const ask = (to: string): Promise<unknown> =>
    transport.request(to, PEER, { signal: new AbortController().signal }).catch(() => {});
  return { ip, received, ask, expectServing };
}

/** Opens a raw connection and completes the WebSocket upgrade, as a peer would. */
async function connectAsPeer(ip: string, headers: Readonly<Record<string, string>>): Promise<RawConnection> {
  const connection = rawConnection(ip);
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const head = 'host: x\r\nupgrade: websocket\r\nconnection: upgrade\r\nsec-websocket-version: 13\r\n';
  const key = 'sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n';
  await connection.send([Buffer.from(`GET /raft/link HTTP/1.1\r\n${head}${key}${lines.join('')}\r\n`)]);
  expect(await connection.until(statusIn)).toBe(101);
  return connection;
}

describe.each([
  ['without a secret', undefined],
  ['with a secret', SECRET],
])(`WebSocketTransport %s (seed ${FUZZ.seed})`, (_, secret) => {
  test('accepts only valid upgrade requests', async () => {
    const { ip, expectServing } = await target(secret);
    const before = prototypes();
    await fc.assert(
      fc.property(upgrade, async ({ parts, tail, places, share }) => {
        const request = Buffer.from(formatUpgrade(parts, ip), 'latin1');
        const sent = share < 1 ? request.subarray(0, share * request.length) : Buffer.concat([request, tail]);
        const call = async (): Promise<number | null> => {
          const connection = rawConnection(ip);
          await connection.send(cutAt(sent, places));
          if (share < 1) connection.end();
          const status = await connection.until(statusIn);
          connection.destroy();
          return status;
        };
        const isAccepted = share === 1 && isValid(parts, secret !== undefined);
        expect((await call()) === 101).toBe(isAccepted);
        if (secret !== undefined && isAccepted) expect(await call()).toBe(401);
      }),
      FUZZ,
    );
    expect(prototypes()).toEqual(before);
    await expectServing();
  });
});

test(`WebSocketTransport delivers requests unchanged until the first protocol error (seed ${FUZZ.seed})`, async () => {
  const { ip, received, ask, expectServing } = await target();
  const before = prototypes();
  let connectionCount = 0;
  const attack = async (pieces: readonly Piece[], places: readonly number[]): Promise<void> => {
    const name = `unknown ${connectionCount++}`;
    const connection = await connectAsPeer(ip, introduction(ip, encodeURIComponent(name)));
    const answered = ask(name);
    const end = { q: Number.MIN_SAFE_INTEGER, m: 'the end' };
    const last: Piece = {
      bytes: message(JSON.stringify(end)),
      text: JSON.stringify(end),
      closesConnection: false,
    };
    const all = [...pieces, last];
    await connection.send(cutAt(Buffer.concat(all.map(({ bytes }) => bytes)), places));
    const faulty = all.findIndex(({ closesConnection }) => closesConnection);
    if (faulty >= 0) await connection.until(closeFrameIn);
    else
      await connection.until((read) => textsIn(read).some((text) => text.includes(`"a":${end.q}`)) || null);
    const sent = all.slice(0, faulty < 0 ? all.length : faulty).flatMap((one) => requestIn(one) ?? []);
    expectDelivered(received.get(name) ?? [], sent);
    connection.end();
    await connection.until(() => null);
    await answered;
  };
  await fc.assert(fc.property(fc.array(piece, { maxLength: 12 }), places, attack), FUZZ);
  expect(prototypes()).toEqual(before);
  await expectServing();
});

/**
 * Checks that the requests were delivered in order. A request that reuses an id is allowed to be missing,
 * because the transport rejects an id that belongs to a pending request.
 */
function expectDelivered(
  received: readonly string[],
  sent: readonly { readonly id: number; readonly request: string }[],
): void {
  const requests = sent.map(({ request }) => request);
  const hasUniqueIds = new Set(sent.map(({ id }) => id)).size === sent.length;
  if (hasUniqueIds) expect(received).toEqual(requests);
  const rest = requests[Symbol.iterator]();
  for (const request of received) {
    let next = rest.next();
    while (next.done !== true && next.value !== request) next = rest.next();
    expect(next.done).not.toBe(true);
  }
}

const tampering = fc.record({
  how: fc.constantFrom('change', 'repeat', 'swap', 'drop', 'cut', 'strip signature', 'wrong key', 'reflect'),
  at: fc.nat(),
  place: fc.nat(),
  by: fc.integer({ min: 1, max: 93 }),
});
type Tampering = typeof tampering extends fc.Arbitrary<infer T> ? T : never;

/**
 * Simulates tampering in transit, and returns the altered messages. `back` is the traffic in the other
 * direction.
 */
function tampered(
  signed: readonly string[],
  { how, at, place, by }: Tampering,
  back: string,
): readonly string[] {
  const index = at % signed.length;
  const one = signed[index] ?? '';
  const other = (index + place) % signed.length;
  const replaceWith = (...texts: readonly string[]) => signed.toSpliced(index, 1, ...texts);
  const changed = place % Math.max(1, one.length);
  switch (how) {
    case 'change':
      return replaceWith(
        one.slice(0, changed) + shiftCharacter(one.charAt(changed), by) + one.slice(changed + 1),
      );
    case 'repeat':
      return signed.toSpliced(other, 0, one);
    case 'swap':
      return replaceWith(signed[other] ?? '').with(other, one);
    case 'drop':
      return replaceWith();
    case 'cut':
      return replaceWith(one.slice(0, changed));
    case 'strip signature':
      return replaceWith(one.slice(43));
    case 'wrong key':
      return replaceWith(new MessageSigner(Buffer.alloc(32), 'dialer').sign(one.slice(43)));
    case 'reflect':
      return replaceWith(back);
  }
}

/** Returns a different printable ASCII character. */
function shiftCharacter(character: string, by: number): string {
  return String.fromCharCode(33 + ((character.charCodeAt(0) - 33 + by) % 94));
}

test(`WebSocketTransport delivers signed messages only if they were not tampered with (seed ${FUZZ.seed})`, async () => {
  const { ip, received, ask, expectServing } = await target(SECRET);
  let members = 0;
  const attack = async (count: number, all: readonly Tampering[]): Promise<void> => {
    const name = `m${members++}`;
    const auth = new HttpAuth(SECRET, 30_000);
    const { headers, complete } = new Handshake('/raft/link', { ip: name, process: '1' }, auth).call(ip);
    const connection = await connectAsPeer(ip, headers);
    const answer = await connection.until((read) => ({ headers: headersIn(read) }));
    const { signer } = complete(answer as http.IncomingMessage);
    await connection.send([message(signer?.sign('{"q":-1,"m":{"id":-1}}') ?? '')]);
    const back = (await connection.until((read) => textsIn(read)[0] ?? null)) ?? '';
    const answered = ask(name);
    const frames = Array.from({ length: count }, (_, id) => JSON.stringify({ q: id, m: { id } }));
    const signed = frames.map((frame) => signer?.sign(frame) ?? '');
    const sent = all.reduce<readonly string[]>(
      (texts, one) => (texts.length > 0 ? tampered(texts, one, back) : texts),
      signed,
    );
    const intactCount = [...sent, null].findIndex((text, at) => text !== signed[at]);
    const isTampered = intactCount < sent.length;
    await connection.send([Buffer.concat(sent.map(message))]);
    if (isTampered) await connection.until(closeFrameIn);
    else await connection.until((read) => textsIn(read).length > 1 + intactCount || null);
    const ids = [-1, ...signed.slice(0, intactCount).keys()];
    expect(received.get(name)).toEqual(ids.map((id) => JSON.stringify({ id })));
    connection.end();
    await connection.until(() => null);
    await answered;
  };
  const tamperings = fc.array(tampering, { maxLength: 3 });
  await fc.assert(fc.property(fc.integer({ min: 1, max: 6 }), tamperings, attack), FUZZ);
  await expectServing();
});
