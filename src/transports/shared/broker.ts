import { RaftError } from '../../core/errors.js';
import { reasonOf } from '../../runtime/reason.js';
import type { BusMessage } from './bus.js';

/** How long startup waits for the broker, in ms. */
const SUBSCRIBE_TIMEOUT_MS = 5_000;

/**
 * Returns the recipient of a unicast message, or null if the message belongs on the broadcast
 * channel.
 */
export function soleRecipient({ to }: BusMessage): string | null {
  return to?.length === 1 ? (to[0] ?? null) : null;
}

/** Replaces lone surrogates, as a round trip through UTF-8 does. */
export function wellFormed(ip: string): string {
  return Buffer.from(ip).toString();
}

/**
 * Subscribes and waits for the broker's confirmation. Calls `undo` on failure.
 *
 * @throws RaftError `UNREACHABLE` on rejection or timeout; a RaftError from `subscribe` is rethrown
 */
export async function subscribeWithTimeout(
  subscribe: () => Promise<unknown>,
  undo: () => Promise<void>,
): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`timed out after ${SUBSCRIBE_TIMEOUT_MS} ms`)),
      SUBSCRIBE_TIMEOUT_MS,
    );
  });
  try {
    await Promise.race([subscribe(), late]);
  } catch (cause) {
    await undo();
    if (cause instanceof RaftError) throw cause;
    const what = `the broker did not confirm the subscription: ${reasonOf(cause)}`;
    throw new RaftError('UNREACHABLE', what, { cause });
  } finally {
    clearTimeout(timer);
  }
}
