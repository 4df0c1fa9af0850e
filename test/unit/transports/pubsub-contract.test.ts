import { transportContract } from 'raftbeat/testing';
import { describe } from 'vitest';
import { testContract } from '../../support/contract-tests.ts';
import { sweep } from '../../support/sweeps.ts';
import { SECRET } from '../../support/transports/bus.ts';
import { type Deliver, Topic } from '../../support/transports/topic.ts';

const encode = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);

const BUSES: readonly (readonly [string, Deliver, number?, string?])[] = [
  ['text synchronously', (onMessage, text) => onMessage(text)],
  [
    'a Buffer, without an echo',
    (onMessage, text, isEcho) => isEcho || setImmediate(onMessage, Buffer.from(text)),
  ],
  ['part of a Uint8Array', (onMessage, text) => setImmediate(onMessage, encode(`head${text}`).subarray(4))],
  ['an ArrayBuffer', (onMessage, text) => setImmediate(onMessage, encode(text).buffer)],
  ['at most 4,000 bytes', (onMessage, text) => setImmediate(onMessage, text), 4_000],
  ['at most 4,000 signed bytes', (onMessage, text) => setImmediate(onMessage, text), 4_000, SECRET],
];

describe.for(sweep(BUSES))(
  'PubSubTransport on a bus that delivers %s',
  ([, deliver, maxMessageBytes, secret]) => {
    async function create(count: number) {
      const topic = new Topic(deliver);
      const ips = ['a', 'b', 'c'].slice(0, count);
      return {
        ips,
        transports: ips.map(() => topic.transport({ maxMessageBytes, secret })),
        async dispose() {},
      };
    }
    testContract(transportContract({ create }, { strict: true }), { concurrent: true });
  },
);
