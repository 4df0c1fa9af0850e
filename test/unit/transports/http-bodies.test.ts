import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { BodyReader } from '../../../src/transports/http/bodies.ts';
import { rejection } from '../../support/transports/http.ts';

const LIMIT = 10_000;

function message(): IncomingMessage {
  return new IncomingMessage(new Socket());
}

function piece(length: number): Buffer {
  return Buffer.alloc(length, 'x');
}

/** Lets the stream deliver the pushed chunks. */
const turn = () => new Promise((resolve) => setImmediate(resolve));

test('BodyReader reassembles a body from any number of chunks', async () => {
  const bodies = new BodyReader(LIMIT);
  for (const sizes of [[], [LIMIT], [1, 2, 3_000, 1, 6_996], Array.from({ length: 900 }, () => 11)]) {
    const one = message();
    const read = bodies.read(one);
    const pieces = sizes.map((size, at) => Buffer.alloc(size, at));
    for (const each of pieces) one.push(each);
    one.push(null);
    expect(await read).toEqual(Buffer.concat(pieces));
  }
});

test('BodyReader aborts a body that arrives in too many tiny chunks', async () => {
  const one = message();
  const read = rejection(new BodyReader(LIMIT).read(one));
  for (let count = 0; count < 1_100; count++) one.push(piece(1));
  expect((await read).code).toBe('UNREACHABLE');
  expect(one.destroyed).toBe(true);
});

test('when incomplete request bodies use too much memory, BodyReader drops the oldest body', async () => {
  const bodies = new BodyReader(LIMIT);
  const slow = Array.from({ length: 8 }, message);
  const reads = slow.map((each) => bodies.read(each));
  const longest = rejection(reads[0] as Promise<Buffer>);
  for (const each of slow) each.push(piece(LIMIT));
  await turn();
  const [late, later] = [message(), message()];
  const whole = bodies.read(late);
  late.push(piece(9));
  late.push(null);
  expect(await whole).toEqual(piece(9));
  expect((await longest).code).toBe('BUSY');
  const next = bodies.read(later);
  later.push(piece(LIMIT - 9));
  later.push(null);
  await next;
  for (const each of slow.slice(1)) each.push(null);
  expect(await Promise.all(reads.slice(1))).toHaveLength(7);
});
