import { isSameNodeId } from '../../core/node-id.ts';
import type { Frame } from '../shared/rpc-channel.ts';

/** The sender and recipients of a message. */
export interface Envelope {
  readonly from: string;
  /**
   * The sender's incarnation id. This random id changes at each start, so that peers can detect a restart.
   */
  readonly process: string;
  /** The recipients, or null for all nodes. */
  readonly to: readonly string[] | null;
}

export interface BusMessage extends Envelope {
  /**
   * An RPC frame or a control frame. In a control frame, `p` marks a ping, `h` marks a hello or pong, and
   * `end` means that the sender is gone.
   */
  readonly frame: Frame & { readonly p?: 1; readonly h?: 1; readonly end?: 1 };
}

export function isEnvelope(message: unknown): message is Envelope {
  if (typeof message !== 'object' || message === null) return false;
  const { from, process, to } = message as Partial<Record<keyof Envelope, unknown>>;
  const hasRecipients = to === null || (Array.isArray(to) && to.every((ip) => typeof ip === 'string'));
  return typeof from === 'string' && typeof process === 'string' && hasRecipients;
}

export function isBusMessage(message: unknown): message is BusMessage {
  return (
    isEnvelope(message) && 'frame' in message && typeof message.frame === 'object' && message.frame !== null
  );
}

export function isAddressedTo({ to }: Envelope, local: string): boolean {
  return to === null || to.some((ip) => isSameNodeId(ip, local));
}
