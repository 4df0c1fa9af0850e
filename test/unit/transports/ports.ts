import { createServer, type Server } from 'node:net';

/**
 * Ports below those that systems give to outgoing connections, and apart from those of `raftbeat demo`. Each process takes a
 * block of its own by listening at the first port of it, so that several test runs on one machine cannot collide.
 */
const FIRST = 10_000;
const BLOCK = 200;
const BLOCKS = 50;

let block: Promise<number> | null = null;
let used = 0;

/** `127.0.0.1:port` with a port that nobody uses. */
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

/** The first port of a block that no other process has. It is given back when this process ends. */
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

/** Resolves with null where somebody else listens. */
function listen(port: number): Promise<Server | null> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(null));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
