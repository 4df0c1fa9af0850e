/** @module raftbeat/nacos */

import { RaftError } from '../../core/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { Receive } from '../../runtime/transport.ts';
import { BaseHttpTransport, type HttpParts } from '../http/base-transport.ts';
import { type HttpOutgoing, RawHttpClient } from '../http/client.ts';
import type { HttpSettings, HttpTransportOptions } from '../http/options.ts';
import { watchClientRequests } from './client-requests.ts';
import { NacosHandler } from './handler.ts';
import { mayBeWrongServer, readReply } from './replies.ts';
import { writeRequest } from './requests.ts';

export { NacosDatumFiles } from '../../stores/nacos-files.ts';

/**
 * The maximum size of a request's URL and headers together. This is the same limit that the Nacos startup
 * script sets. It must be large, because a Nacos server requests 50 keys in a single URL, no matter how long
 * the keys are.
 */
const MAX_HEADER_BYTES = 512 * 1024;

/** Options for {@link NacosTransport}: the `HttpTransport` options that work with Nacos servers. */
export interface NacosTransportOptions
  extends Pick<HttpTransportOptions, 'server' | 'listen' | 'bind' | 'address' | 'tls' | 'unauthenticated'> {
  /**
   * The URL path prefix, as clients see it.
   *
   * @default '/nacos/v1/ns/raft'
   */
  readonly path?: string;

  /**
   * The maximum body size in bytes, before and after decompression; a positive integer. A heartbeat needs
   * about 85 bytes per key.
   *
   * @default 8_388_608
   */
  readonly bodyLimitBytes?: number;
}

/**
 * Implements the Nacos 1.x peer protocol, so that a node with `rules: 'nacos'` can join a cluster of Nacos 1.2.1
 * or 1.3.2. The protocol has no authentication, so beside Nacos servers you must pass `unauthenticated: true`, and
 * restrict access to the port.
 *
 * If you mount it on your own server, create that server with `maxHeaderSize: 512 * 1024`, because Nacos
 * sends long URLs. Under a path prefix, it does not see the requests of Nacos clients, and so cannot warn with
 * `NACOS_CLIENTS`.
 *
 * Integers above 2^53 lose precision when they pass through a raftbeat node.
 */
export class NacosTransport extends BaseHttpTransport {
  readonly #bodyLimitBytes: number;

  /** @throws RaftError `BAD_OPTION` naming the option */
  constructor(options: NacosTransportOptions = {}) {
    if (Reflect.get(options, 'secret') !== undefined)
      throw new RaftError(
        'BAD_OPTION',
        'secret: not supported, because the Nacos protocol has no authentication',
      );
    super({ ...options, path: options.path ?? '/nacos/v1/ns/raft' });
    this.#bodyLimitBytes = options.bodyLimitBytes ?? 8_388_608;
  }

  /** @internal */
  protected override get supportsSecret(): boolean {
    return false;
  }

  /** @internal */
  protected override assemble(
    _local: string,
    receive: Receive,
    settings: HttpSettings,
    warn: (warning: RaftWarning) => void,
  ): HttpParts {
    const bodyLimitBytes = this.#bodyLimitBytes;
    const http = new RawHttpClient({ ...settings, bodyLimitBytes });
    return {
      maxHeaderSize: MAX_HEADER_BYTES,
      client: {
        request: async (to, request, signal) => {
          const outgoing: HttpOutgoing = {
            ...(await writeRequest(settings.path, request)),
            mayBeWrongServer: (answer) => mayBeWrongServer(to, request, answer),
          };
          const { message, status, body } = await http.send(to, outgoing, signal);
          const type = message.headers['content-type'] ?? '';
          return readReply(request, { status, type, body: body.toString() });
        },
        close: () => http.close(),
      },
      inbound: new NacosHandler({ bodyLimitBytes, receive }),
      onOtherRequest: watchClientRequests(warn),
    };
  }
}
