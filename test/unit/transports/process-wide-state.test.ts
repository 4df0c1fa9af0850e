// The transports of a process share DNS lookups and the wrappers of the application's servers.
import dns from 'node:dns';
import { createServer } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { expect, test, vi } from 'vitest';
import { addressesOf } from '../../../src/transports/shared/dns.ts';
import { gate, settle } from '../../support/promises.ts';
import { ask, cleanups, client, listening, SNAPSHOT, serve } from '../../support/transports/http.ts';

test('lookups of two names are independent, and no result outlives its lookup', async () => {
  const slow = gate();
  const addresses: Record<string, string> = { 'slow.test': '127.0.0.2', 'fast.test': '127.0.0.3' };
  const lookup = vi.spyOn(dns.promises, 'lookup').mockImplementation((async (name: string) => {
    if (name === 'slow.test') await slow.shut;
    return [{ address: addresses[name], family: 4 }];
  }) as never);
  // A slow lookup falls back to a direct query, which must not leave this process.
  for (const method of ['resolve4', 'resolve6'] as const)
    vi.spyOn(dns.promises.Resolver.prototype, method).mockRejectedValue(new Error('no DNS server'));
  syncBuiltinESMExports();
  cleanups.push(syncBuiltinESMExports);
  const find = async (name: string) => (await addressesOf(name))[0]?.address;

  const found = [find('slow.test'), find('fast.test')];
  await settle();
  addresses['fast.test'] = '127.0.0.4';
  found.push(find('slow.test'), find('fast.test'));
  slow.open();
  expect(await Promise.all(found)).toEqual(['127.0.0.2', '127.0.0.3', '127.0.0.2', '127.0.0.4']);
  expect(lookup.mock.calls.map(([name]) => name)).toEqual(['slow.test', 'fast.test', 'fast.test']);
});

test('transports at the same path of two servers each answer on their own server', async () => {
  const mount = async (name: string) => {
    const server = createServer();
    const address = await listening(server);
    const { transport } = await serve({ server }, async () => ({ ...SNAPSHOT, ip: name }), address);
    return { address, transport };
  };
  const [first, second] = [await mount('first'), await mount('second')];
  expect(await ask(await client(), first.address)).toMatchObject({ ip: 'first' });
  await first.transport.stop();
  expect(await ask(await client(), second.address)).toMatchObject({ ip: 'second' });
});
