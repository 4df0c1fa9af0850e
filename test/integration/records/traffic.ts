import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { FaultyProxy } from '../replicas/proxy.ts';
import { connect } from './open.ts';

export const LARGE = `it's "名" \\ ? 🙂 `.repeat(2_000);

/** Defines the test for records that fetch a value only if it has changed. */
export function trafficSuite(url: () => string, remove: (name: string) => Promise<unknown>): void {
  test('the server sends a large value only to a reader that does not know it', async () => {
    const proxied = new URL(url());
    const proxy = await FaultyProxy.start(Number(proxied.port));
    proxied.port = String(proxy.port);
    const clients = [connect(proxied.href), connect(proxied.href)] as const;
    cleanups.push(() => proxy[Symbol.dispose](), ...clients.map(({ close }) => close));
    const [writer, reader] = [clients[0].open('traffic'), clients[1].open('traffic')];
    const call = new AbortController();
    let previous: string | null = null;
    for (const value of [LARGE, `${LARGE} `]) {
      await writer.swap(previous, value, call);
      proxy.sentBytes = 0;
      for (const record of [writer, reader, writer, reader, reader])
        expect(await record.read(call)).toBe(value);
      expect(Math.floor(proxy.sentBytes / Buffer.byteLength(value))).toBe(1);
      previous = value;
    }
    await remove('traffic');
    expect([await writer.read(call), await reader.read(call)]).toEqual([null, null]);
  });
}
