import * as fc from 'fast-check';
import { beforeEach, expect, test } from 'vitest';
import { advance, BusEndpoint, fakeBusTime, SECRET } from '../../support/transports/bus.ts';
import { Topic } from '../../support/transports/topic.ts';
import { anyJson, FUZZ, prototypes } from './hostile.ts';

beforeEach(fakeBusTime);

/** Replaces a part of a message, or puts a field before or after the signed ones. */
const edit: fc.Arbitrary<(text: string) => string> = fc.oneof(
  fc.tuple(fc.nat(250), fc.nat(5), fc.string({ unit: 'binary', maxLength: 3 })).map(
    ([at, length, insert]) =>
      (text: string) =>
        text.slice(0, at) + insert + text.slice(at + length),
  ),
  fc
    .tuple(
      fc.constantFrom(/,"from"/, /,"signed":/, /\}$/),
      fc.constantFrom('auth', 'from', 'process', 'to', 'signed', 'frame', '__proto__'),
      fc.oneof(anyJson, fc.constant({ q: 1, m: 'forged' })),
    )
    .map(
      ([place, key, value]) =>
        (text: string) =>
          text.replace(place, (rest) => `,"${key}":${JSON.stringify(value)}${rest}`),
    ),
);

test('no edit of a signed message has an effect, or keeps the original from counting once', async () => {
  const before = prototypes();
  const sender = fc.oneof(fc.string({ unit: 'binary' }), fc.constant('","signed":{')).map((id) => `b${id}`);
  const property = fc.property(sender, fc.array(edit, { minLength: 1 }), async (ip, edits) => {
    const topic = new Topic(() => {});
    const a = await new BusEndpoint(topic.transport({ secret: SECRET })).start('a');
    const b = await new BusEndpoint(topic.transport({ secret: SECRET })).start(ip);
    await b.ask('a', 0);
    const original = topic.published.splice(0).at(-1) as string;
    for (const text of edits.map((change) => change(original)))
      if (text.trim() !== original) topic.inject(text);
    await advance(0);
    expect({ received: a.received, errors: a.errors, replies: topic.published }).toEqual({
      received: [],
      errors: [],
      replies: [],
    });
    for (const copy of [original, original]) {
      topic.inject(copy);
      await advance(0);
    }
    expect(a.received).toEqual([{ type: 'peer' }]);
    await Promise.all([a.transport.stop(), b.transport.stop()]);
  });
  await fc.assert(property, FUZZ);
  expect(prototypes()).toBe(before);
});
