import { RaftError, textOf } from '../core/errors.js';

export function notRunning(what: 'node' | 'host' | 'group'): RaftError {
  return new RaftError('NOT_RUNNING', `this ${what} is not running`);
}

/** Returns `cause` as a RaftError. Anything else that is thrown inside the library is a bug. */
export function toRaftError(cause: unknown): RaftError {
  return cause instanceof RaftError
    ? cause
    : new RaftError('INTERNAL', `internal error: ${textOf(cause)}`, { cause });
}

/** Waits for a store. @throws RaftError `STORE_FAILED`, or the RaftError that the store throws */
export async function stored(work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (cause) {
    if (cause instanceof RaftError) throw cause;
    throw new RaftError('STORE_FAILED', `failed to save to the store: ${textOf(cause)}`, { cause });
  }
}
