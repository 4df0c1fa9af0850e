import { RaftError } from '../../core/errors.js';
import { reasonOf } from '../../runtime/reason.js';
import type { BusMessage } from './bus.js';

/** How long to wait for the broker at the start, in ms. */
const SUBSCRIBE_TIMEOUT_MS = 5_000;

/** Returns the peer that a message is for, or null if it is for several. Those messages go to the channel that all peers listen to. */
export function soleRecipient({ to }: BusMessage): string | null {
  return to?.length === 1 ? (to[0] ?? null) : null;
}

/** Returns `ip` as it arrives after a conversion to UTF-8. */
export function wellFormed(ip: string): string {
  return Buffer.from(ip).toString();
}

/**
 * Subscribes, and waits until the broker has confirmed that. If it fails, calls `undo`.
 *
 * @throws RaftError `UNREACHABLE` if the broker refuses, or does not answer for 5 s; or any RaftError of `subscribe`
 */
export async function subscribed(
  subscribe: () => Promise<unknown>,
  undo: () => Promise<void>,
): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`silent for ${SUBSCRIBE_TIMEOUT_MS} ms`)),
      SUBSCRIBE_TIMEOUT_MS,
    );
  });
  try {
    await Promise.race([subscribe(), late]);
  } catch (cause) {
    await undo();
    if (cause instanceof RaftError) throw cause;
    const what = `the broker does not confirm the subscription: ${reasonOf(cause)}`;
    throw new RaftError('UNREACHABLE', what, { cause });
  } finally {
    clearTimeout(timer);
  }
}
