import { createServer, type Server } from 'node:net';

/**
 * Test ports lie below the ephemeral range and the range of `raftbeat demo`. Each process reserves a block of
 * ports by listening on the first port of the block, so concurrent test runs cannot collide.
 * The range begins above 10080, which `fetch` and browsers block.
 */
const FIRST = 10_200;
const BLOCK = 200;
const BLOCKS = 49;

let block: Promise<number> | null = null;
let used = 0;

/** Returns `127.0.0.1:port` with an unused port. */
export async function freeAddress(): Promise<string> {
  block ??= takeBlock();
  const first = await block;
  for (let attempt = 1; attempt < BLOCK; attempt++) {
    const port = first + 1 + (used++ % (BLOCK - 1));
    const probe = await listen(port);
    if (probe === null) continue;
    await new Promise((resolve) => probe.close(resolve));
    return `127.0.0.1:${port}`;
  }
  throw new Error(`all ports from ${first} to ${first + BLOCK - 1} are in use`);
}

export async function freeAddresses(count: number): Promise<string[]> {
  const addresses: string[] = [];
  while (addresses.length < count) addresses.push(await freeAddress());
  return addresses;
}

/** Reserves a block of ports until this process exits, and returns the first port of the block. */
async function takeBlock(): Promise<number> {
  for (let attempt = 0; attempt < BLOCKS; attempt++) {
    const first = FIRST + ((process.pid + attempt) % BLOCKS) * BLOCK;
    const guard = await listen(first);
    if (guard === null) continue;
    guard.unref();
    return first;
  }
  throw new Error(`all ports from ${FIRST} to ${FIRST + BLOCKS * BLOCK - 1} are taken by other test runs`);
}

/** Starts a server on `port`. Resolves with null if the port is in use. */
function listen(port: number): Promise<Server | null> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(null));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
