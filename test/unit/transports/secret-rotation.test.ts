import { describe, expect, test } from 'vitest';
import { ask, rejection, SECRET, SNAPSHOT } from '../../support/transports/http.ts';
import { HTTP_BASED, starter } from '../../support/transports/http-based.ts';

describe.each(HTTP_BASED)('With a list of secrets, %s', (_, Transport) => {
  const start = starter(Transport);

  const secrets = (names: string) => names.split(',').map((name) => `the ${name} secret of the cluster`);

  test.each([
    ['old', 'old,new'],
    ['old,new', 'new,old'],
    ['new,old', 'new'],
  ])('connects two nodes that share a secret (node A: [%s], node B: [%s])', async (one, other) => {
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      const [a, b] = [await start({ secret: secrets(from) }), await start({ secret: secrets(to) })];
      expect([await ask(a.transport, b.ip), await ask(b.transport, a.ip)]).toEqual([SNAPSHOT, SNAPSHOT]);
    }
  });

  test('signs with the first secret only', async () => {
    const [a, b] = [await start({ secret: secrets('old,new') }), await start({ secret: secrets('new') })];
    expect((await rejection(ask(a.transport, b.ip))).code).toBe('UNAUTHORIZED');
  });

  test.each([[[]], [[SECRET, 'short']], [[SECRET, undefined]], [[[SECRET]]]])(
    'rejects the invalid list %j without revealing a secret in the error',
    (secret) => {
      expect(() => new Transport({ secret } as never)).toThrow(
        expect.objectContaining({ code: 'BAD_OPTION', message: expect.not.stringContaining(SECRET) }),
      );
    },
  );
});
