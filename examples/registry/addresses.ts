import { once } from 'node:events';
import { createServer } from 'node:net';

/** Ports from here on are below the ephemeral range, so an outgoing connection cannot take a killed node's port. */
const FIRST_PORT = 20_000 + (process.pid % 1_000) * 10;

/** Returns `count` unused addresses on this machine. */
export async function freeAddresses(count: number): Promise<string[]> {
  const addresses: string[] = [];
  for (let port = FIRST_PORT; addresses.length < count; port++) {
    const probe = createServer().listen(port, '127.0.0.1');
    try {
      await once(probe, 'listening');
      await once(probe.close(), 'close');
      addresses.push(`127.0.0.1:${port}`);
    } catch (error) {
      if (Object(error).code !== 'EADDRINUSE') throw error;
    }
  }
  return addresses;
}
