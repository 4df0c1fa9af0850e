/** @module raftbeat/nacos */

import { RaftError } from '../../core/errors.js';
import type { Receive } from '../../runtime/transport.js';
import { RawHttpClient } from '../http/client.js';
import type { HttpSettings, HttpTransportOptions } from '../http/options.js';
import { BaseHttpTransport, type HttpParts } from '../http/served.js';
import { NacosInbound } from './inbound.js';
import { readReply } from './replies.js';
import { writeRequest } from './requests.js';

export { NacosDatumFiles } from '../../stores/nacos-files.js';

/** The limit that Nacos's startup script sets. A server fetches 50 keys in one URL, however long they are. */
const MAX_HEADER_BYTES = 512 * 1024;

/** The options of a {@link NacosTransport}: those of `HttpTransport` that original peers support. */
export interface NacosTransportOptions
  extends Pick<HttpTransportOptions, 'server' | 'listen' | 'bind' | 'address' | 'tls'> {
  /**
   * The beginning of the paths of all requests, as clients see it.
   *
   * @default '/nacos/v1/ns/raft'
   */
  readonly path?: string;

  /**
   * The largest body to send or to accept, packed or not, in bytes: an integer from 1. A beat names every key, in about 85 bytes each.
   *
   * @default 8_388_608
   */
  readonly bodyLimitBytes?: number;
}

/**
 * Speaks like the peers of Nacos 1.x, so that a node with `rules: 'nacos'` can share a cluster with them (protocol, section 5). The danger:
 * as in the original nothing is signed, so anybody who reaches the port can act as a member.
 *
 * Numbers in values are those of JavaScript: an integer above 2^53 loses digits when it passes through a raftbeat peer.
 */
export class NacosTransport extends BaseHttpTransport {
  /** @internal */
  protected override readonly supportsSecret: boolean = false;
  readonly #bodyLimitBytes: number;

  /** @throws RaftError `BAD_OPTION` naming the option */
  constructor(options: NacosTransportOptions = {}) {
    if ('secret' in options)
      throw new RaftError('BAD_OPTION', 'secret: expected none, as original peers know none');
    super({ ...options, path: options.path ?? '/nacos/v1/ns/raft' });
    this.#bodyLimitBytes = options.bodyLimitBytes ?? 8_388_608;
  }

  protected override assemble(_local: string, receive: Receive, settings: HttpSettings): HttpParts {
    const bodyLimitBytes = this.#bodyLimitBytes;
    const exchange = new RawHttpClient({ ...settings, bodyLimitBytes });
    return {
      maxHeaderSize: MAX_HEADER_BYTES,
      client: {
        request: async (to, request, signal) => {
          const asked = await writeRequest(settings.path, request);
          const { message, status, body } = await exchange.send(to, asked, signal);
          const type = message.headers['content-type'] ?? '';
          return readReply(request, { status, type, body: body.toString() });
        },
        close: () => exchange.close(),
      },
      inbound: new NacosInbound({ bodyLimitBytes, receive }),
    };
  }
}
