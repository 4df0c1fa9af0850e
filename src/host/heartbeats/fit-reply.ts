import { byteLength } from '../../wire/byte-length.ts';
import type { BeatsReply } from '../../wire/replies.ts';

/** The room for a transport's own fields around a reply. */
const ENVELOPE_BYTES = 256;

/**
 * Replaces a heartbeat reply that rejects more groups than fit in a message. The rejections cannot be cut
 * short, because a reply acknowledges every group that it does not name. The replacement reports version 0,
 * as a restarted host does. It acknowledges nothing, and makes the leader send a new list, without the groups
 * that it has stopped leading.
 */
export function fitReply(reply: BeatsReply, maxRequestBytes: number | undefined): BeatsReply {
  if (maxRequestBytes === undefined || reply.refused.length === 0) return reply;
  const bytes = byteLength(JSON.stringify(reply));
  return bytes + ENVELOPE_BYTES <= maxRequestBytes ? reply : { ...reply, version: 0, refused: [] };
}
