import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { RaftError, textOf } from '../../core/errors.ts';
import { tryParseJson } from '../../wire/parse-json.ts';
import { ws } from '../../workarounds/esbuild/ws.ts';
import { overConnection } from '../../workarounds/ws-connection.ts';
import { rejectUpgrade, type UpgradeHandler } from '../http/base-handler.ts';
import { BodyReader } from '../http/bodies.ts';
import { differentNode, foreignReply, rejectingNode, unreachable } from '../http/client-errors.ts';
import type { HttpSettings } from '../http/options.ts';
import { CONTENT_TYPE, mediaType } from '../http/wire.ts';
import { connect, HANDSHAKE_MS } from '../shared/connect.ts';
import { parseEndpoint } from '../shared/endpoint.ts';
import { aborted } from '../shared/rpc-channel.ts';
import type { Handshake, PeerIdentity } from './handshake.ts';
import { wsLimits } from './ws-limits.ts';

export interface LinkingOptions extends Pick<HttpSettings, 'address' | 'tls'> {
  readonly path: string;
  readonly handshake: Handshake;
  /** The maximum message size, in bytes. */
  readonly maxPayload: number;
}

const MAX_REJECTION_BYTES = 4_096;

const UNUSABLE_WS =
  'this implementation of ws cannot use an existing connection; use the ws package on Node.js, or HttpTransport';

/**
 * Opens a WebSocket to a peer. Calls `connected` synchronously on open, and resolves with its
 * result.
 *
 * @throws RaftError `UNREACHABLE`, `ABORTED`, `BAD_REPLY` (the server is not that peer),
 * `UNAUTHORIZED`
 */
export async function dial<T>(
  to: string,
  { path, handshake, address, tls, maxPayload }: LinkingOptions,
  signal: AbortSignal,
  connected: (identity: PeerIdentity, socket: WebSocket, stream: Duplex) => T,
): Promise<T> {
  const host = address(to);
  const endpoint = parseEndpoint(host);
  if (endpoint === null)
    throw new RaftError('UNREACHABLE', `the address of "${to}" is not a valid host:port`, { ip: to });
  const connection = await connect(endpoint, tls, signal).catch((cause: Error) => {
    throw signal.aborted ? aborted(to, signal.reason) : unreachable(to, cause);
  });
  const { headers, complete } = handshake.call(to);
  const options = { headers: { ...headers, host }, ...wsLimits(maxPayload) };
  return new Promise((resolve, reject) => {
    const socket = overConnection(
      connection,
      (createConnection) => new ws.WebSocket(`ws://peer${path}`, { ...options, createConnection }),
    );
    if (socket === null) throw unreachable(to, new Error(UNUSABLE_WS));
    const fail = (error: RaftError): void => {
      reject(error);
      socket.terminate();
    };
    const abort = (): void => fail(aborted(to, signal.reason));
    signal.addEventListener('abort', abort, { once: true });
    const slow = new Error(`handshake timed out after ${HANDSHAKE_MS} ms`);
    const late = setTimeout(() => fail(unreachable(to, slow)), HANDSHAKE_MS);
    const settled = (): void => {
      signal.removeEventListener('abort', abort);
      clearTimeout(late);
    };
    socket.on('error', (cause) => fail(unreachable(to, cause)));
    socket.once('unexpected-response', (_request, answer) => void refused(to, answer).then(fail));
    socket.once('close', settled);
    socket.once('upgrade', (answer) => {
      try {
        const identity = complete(answer);
        socket.once('open', () => {
          settled();
          resolve(connected(identity, socket, connection));
        });
      } catch (error) {
        fail(error as RaftError);
      }
    });
  });
}

/** Accepts an incoming WebSocket, or rejects it with an HTTP error response. */
export function accept(
  { handshake, maxPayload }: LinkingOptions,
  [req, socket, head]: Parameters<UpgradeHandler>,
  connected: (identity: PeerIdentity, socket: WebSocket, stream: Duplex) => void,
): void {
  try {
    const identity = handshake.accept(req);
    // Create a separate `WebSocketServer` for each connection, because each handshake has its own response
    // headers.
    const server = new ws.WebSocketServer({
      noServer: true,
      clientTracking: false,
      ...wsLimits(maxPayload),
    });
    server.on('headers', (lines: string[]) => {
      for (const [name, value] of Object.entries(identity.headers)) lines.push(`${name}: ${value}`);
    });
    server.handleUpgrade(req, socket, head, (accepted) => connected(identity, accepted, socket));
  } catch (error) {
    rejectUpgrade(socket, error instanceof RaftError ? error : { code: 'INTERNAL', message: textOf(error) });
  }
}

/** The handshake's deadline ends the wait for the body of `response`. */
async function refused(to: string, response: IncomingMessage): Promise<RaftError> {
  if (mediaType(response) !== CONTENT_TYPE) return foreignReply(to, response);
  const { statusCode } = response;
  if (statusCode === 401)
    return new RaftError('UNAUTHORIZED', `${to} rejected the signature: its secret or its clock differs`, {
      ip: to,
    });
  if (statusCode === 503)
    return new RaftError('UNREACHABLE', `${to} is not running or has too many connections`, { ip: to });
  const body = await new BodyReader(MAX_REJECTION_BYTES).read(response).catch(() => Buffer.alloc(0));
  const other = rejectingNode(body);
  if (other !== undefined) return differentNode(to, other);
  // Only the handler for ordinary requests sends this code, and only under the right path.
  if (Object(tryParseJson(body.toString())).code === 'UNSUPPORTED') return missingUpgrade(to);
  return new RaftError(
    'BAD_REPLY',
    `the server at ${to} rejected the WebSocket handshake with status ${statusCode}; check ` +
      'its node id, path and transport',
    {
      ip: to,
    },
  );
}

function missingUpgrade(to: string): RaftError {
  const remedy =
    'Check that any proxy passes the Upgrade header, that transport.upgrade is mounted beside transport.handler, and that the peer uses WebSocketTransport';
  const message = `${to} treated the WebSocket handshake as an ordinary request. ${remedy}`;
  return new RaftError('BAD_REPLY', message, { ip: to });
}
