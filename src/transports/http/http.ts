/** @module raftbeat/http */

import type { Receive } from '../../runtime/transport.ts';
import { BaseHttpTransport, type HttpParts } from './base-transport.ts';
import { HttpClient } from './client.ts';
import { HttpHandler } from './handler.ts';
import type { HttpSettings } from './options.ts';

export type { HttpTlsOptions, HttpTransportOptions } from './options.ts';

/**
 * A transport that sends JSON over HTTP/1.1 keep-alive connections, as `POST {path}/{type}`.
 * It requires a `secret` or mutual TLS, unless `NODE_ENV` is `development` or `test`.
 *
 * It also serves these endpoints under `path`:
 * - `GET /peer`, `/leader` and `/state`, for operators and health checks. `/state` returns 503
 *   while no leader is known.
 * - `GET /is-leader`, for load balancers: 200 while this node holds the lease, otherwise 503. It
 *   needs no secret.
 * - `GET /ui`, the status page.
 * - `POST /resign`, `/members` and `/schedules`, the admin commands; see `remoteOrders`.
 *
 * @example
 * ```ts
 * import { HttpTransport } from 'raftbeat/http';
 *
 * // Pass this as a node's `transport`. Every node needs the same secret.
 * const transport = new HttpTransport({ secret: process.env.RAFTBEAT_SECRET! });
 * ```
 */
export class HttpTransport extends BaseHttpTransport {
  /** @internal */
  protected override assemble(local: string, receive: Receive, settings: HttpSettings): HttpParts {
    return { client: new HttpClient(settings), inbound: new HttpHandler({ ...settings, local, receive }) };
  }
}
export type { RequestHandler } from './base-handler.ts';
