/** @module raftbeat/http */

import type { Receive } from '../../runtime/transport.js';
import { HttpClient } from './client.js';
import { HttpHandler } from './handler.js';
import type { HttpSettings } from './options.js';
import { BaseHttpTransport, type HttpParts } from './served.js';

export type { HttpTlsOptions, HttpTransportOptions } from './options.js';

/**
 * Carries requests over HTTP/1.1, as `POST {path}/{type}` with a JSON body, over connections that are kept. The danger: without a `secret` anybody
 * who reaches the port can act as a member.
 *
 * `GET {path}/peer`, `/leader` and `/state` are for people and health checks. `/state` has the status 503 while no leader is known. `{path}/ui`
 * is the status page. `POST {path}/resign` makes the leader hand over; see `remoteOrders`.
 *
 * `GET {path}/is-leader` is for load balancers: it returns 200 while this node holds the lease and 503 otherwise, and needs no secret.
 */
export class HttpTransport extends BaseHttpTransport {
  protected override assemble(local: string, receive: Receive, settings: HttpSettings): HttpParts {
    return { client: new HttpClient(settings), inbound: new HttpHandler({ ...settings, local, receive }) };
  }
}
export type { RequestHandler } from './answers.js';
