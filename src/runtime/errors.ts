import { RaftError, textOf } from '../core/errors.js';

export function notRunning(what: 'node' | 'host' | 'group'): RaftError {
  return new RaftError('NOT_RUNNING', `this ${what} is not running`);
}

/** Wraps anything but a RaftError as `INTERNAL`, since only a bug can throw it. */
export function toRaftError(cause: unknown): RaftError {
  return cause instanceof RaftError
    ? cause
    : new RaftError('INTERNAL', `internal error: ${textOf(cause)}`, { cause });
}

/** Runs a store operation. @throws the store's own RaftError, or `STORE_FAILED` wrapping any other error */
export async function stored(work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (cause) {
    if (cause instanceof RaftError) throw cause;
    throw new RaftError('STORE_FAILED', `failed to save to the store: ${textOf(cause)}`, { cause });
  }
}
