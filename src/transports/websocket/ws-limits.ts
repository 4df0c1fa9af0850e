import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { checkPeerVersion } from '../../runtime/peer-version.ts';
import { ws } from '../../workarounds/esbuild/ws.ts';

/**
 * The limit on WebSocket fragments per message. Each fragment takes memory, however small it is. Peers send a
 * message as a single frame.
 */
const MAX_FRAGMENTS = 1_024;
/**
 * The base limit on network packets per message. Each packet takes memory, however small it is. The limit
 * grows by one packet for every `MIN_PACKET_BYTES` of the maximum message size.
 */
const MAX_PACKETS = 16_384;
const MIN_PACKET_BYTES = 256;

/**
 * The names of the limit options that older versions of `ws` lack. `wsLimits` sets the first two, and leaves
 * `maxPendingAutoPongs` at its default.
 */
const REQUIRED_LIMITS = ['maxFragments', 'maxBufferedChunks', 'maxPendingAutoPongs'];

interface WsLimits {
  readonly maxPayload: number;
  readonly maxFragments: number;
  readonly maxBufferedChunks: number;
  readonly perMessageDeflate: false;
}

/** Returns the `ws` options that bound the memory of one connection. */
export function wsLimits(maxMessageBytes: number): WsLimits {
  // `ws` truncates its limits to 32 bits.
  const maxPayload = Math.min(maxMessageBytes, 2 ** 31 - 1);
  return {
    maxPayload,
    maxFragments: MAX_FRAGMENTS,
    maxBufferedChunks: MAX_PACKETS + Math.floor(maxPayload / MIN_PACKET_BYTES),
    perMessageDeflate: false,
  };
}

/** @throws RaftError `UNSUPPORTED` if `ws` cannot pause a connection, which a link needs to limit its memory */
export function checkWsVersion(): void {
  checkPeerVersion(ws.WebSocket?.prototype.pause !== undefined, 'websocket', 'ws', '8.3');
}

/**
 * Warns if the installed `ws` lacks one of the required limit options. The check inspects the default options
 * of `ws`, because a bundle has no `package.json` to read a version from.
 */
export function warnIfWsIsOutdated(warn: (warning: RaftWarning) => void): void {
  const { options } = new ws.WebSocketServer({ noServer: true });
  const missing = REQUIRED_LIMITS.filter((name) => !(name in options));
  if (missing.length === 0) return;
  const [subject, remedy] =
    process.versions['bun'] === undefined
      ? ['the installed version of ws', 'Upgrade to ws 8.23 or later']
      : [
          "Bun's built-in replacement for ws",
          'Use HttpTransport on Bun, or let only the other nodes reach this port',
        ];
  warn({
    code: 'OUTDATED_DEPENDENCY',
    message: `${subject} does not support ${missing.join(', ')}, so a connected client could exhaust this process's memory. ${remedy}`,
  });
}
