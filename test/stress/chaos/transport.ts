import type { Transport } from 'raftbeat';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import type { TransportName } from './settings.ts';

export function transportOf(name: TransportName, options: HttpTransportOptions): Transport {
  return name === 'http' ? new HttpTransport(options) : new WebSocketTransport(options);
}
