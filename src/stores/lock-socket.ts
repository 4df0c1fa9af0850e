// Without `/proc`, a paused lock owner looks the same as an unrelated process that has reused a dead owner's
// pid. The owner therefore listens on a local socket, which carries no data. The operating system accepts
// connections while the owner is paused, and rejects them once it has died.
//
// The socket is optional: if it cannot be used, the lock relies on its file's modification time.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { unlink } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { sep } from 'node:path';
import { errorField } from '../runtime/errors.ts';

/** Windows uses named pipes, which leave no file behind. */
const USES_PIPES = sep === '\\';
/** These errors mean that the owner is listening, but that its queue of connections is full. */
const QUEUE_FULL: readonly unknown[] = ['EAGAIN', 'ETIMEDOUT'];

/**
 * Returns the socket's path. It is not next to the store, because macOS limits the path to 103 bytes, and not
 * in `TMPDIR`, which can differ between processes. The token is hashed because it comes from a file.
 */
export function socketPath(token: string): string {
  const name = `raftbeat-lock-${createHash('sha256').update(token).digest('hex').slice(0, 32)}`;
  return USES_PIPES ? `\\\\.\\pipe\\${name}` : `/tmp/${name}`;
}

/** Listens as the owner of `token`, without keeping the process alive. Returns a function that stops it. */
export function listenAsOwner(token: string): () => void {
  if (isDeno()) return () => {};
  try {
    const server = createServer((socket) => socket.destroy()).on('error', () => {});
    // Without `exclusive`, the primary process of `node:cluster` would own a worker's socket. Without
    // `writableAll`, a process of another user would take the owner for dead.
    server.listen({ path: socketPath(token), exclusive: true, writableAll: !USES_PIPES }).unref();
    return () => void server.close();
  } catch {
    // A runtime that denies the permission throws instead of emitting an error.
    return () => {};
  }
}

export async function isOwnerListening(token: string): Promise<boolean> {
  if (isDeno()) return false;
  try {
    const socket = connect(socketPath(token));
    await once(socket, 'connect');
    socket.destroy();
    return true;
  } catch (error) {
    return QUEUE_FULL.includes(errorField(error, 'code'));
  }
}

/** Removes the socket file that a dead owner left behind. */
export async function removeSocket(token: string): Promise<void> {
  if (!USES_PIPES && !isDeno()) await unlink(socketPath(token)).catch(() => {});
}

/** Deno would stop at a prompt for the permission to use the socket. */
function isDeno(): boolean {
  return 'Deno' in globalThis;
}
