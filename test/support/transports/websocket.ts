import { once } from 'node:events';
import { WebSocket } from 'ws';
import type { RaftRequest } from '../../../src/core/messages.ts';
import type { Receive } from '../../../src/runtime/transport.ts';
import {
  WebSocketTransport,
  type WebSocketTransportOptions,
} from '../../../src/transports/websocket/websocket.ts';
import { PATIENCE_MS } from '../patience.ts';
import { freeAddress } from '../ports.ts';
import { answerPeer, cleanups, PEER } from './http.ts';
import { proxyTo } from './proxy.ts';

/** Starts a transport for this test. */
export async function peer(options: WebSocketTransportOptions = {}, receive: Receive = answerPeer) {
  const ip = await freeAddress();
  const transport = new WebSocketTransport(options);
  cleanups.push(() => transport.stop());
  await transport.start(ip, receive);
  const ask = (to: string, request: RaftRequest = PEER, signal = AbortSignal.timeout(PATIENCE_MS)) =>
    transport.request(to, request, { signal });
  return { ip, transport, ask };
}

/** Starts a transport that reaches `target` through a proxy. */
export async function peerViaProxy(target: string, options: WebSocketTransportOptions = {}) {
  const proxy = await proxyTo(target);
  const a = await peer({ ...options, address: (ip) => (ip === target ? proxy.ip : ip) });
  return { a, proxy };
}

/** Builds the handshake headers. */
export function introduction(to: string, ip = 'stranger'): Record<string, string> {
  return { 'x-raftbeat-ip': ip, 'x-raftbeat-process': '1', 'x-raftbeat-to': encodeURIComponent(to) };
}

/** Opens a raw WebSocket. Returns the HTTP status if the upgrade is rejected. */
export async function dialed(ip: string, headers: Record<string, string>, path = '/raft/link') {
  const socket = new WebSocket(`ws://${ip}${path}`, { headers });
  cleanups.push(() => socket.terminate());
  socket.on('error', () => {});
  const refused = new Promise<number>((resolve) =>
    socket.once('unexpected-response', (_, { statusCode = 0 }) => resolve(statusCode)),
  );
  const status = await Promise.race([once(socket, 'open').then(() => 101), refused]);
  return { socket, status };
}

/** Waits for the next message on `socket`, and parses it. */
export async function next(socket: WebSocket): Promise<unknown> {
  const [data] = await once(socket, 'message');
  return JSON.parse(String(data));
}
