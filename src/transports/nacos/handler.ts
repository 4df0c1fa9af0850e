import type { IncomingMessage, ServerResponse } from 'node:http';
import type { RaftRequest } from '../../core/messages.ts';
import type { Receive } from '../../runtime/transport.ts';
import type { RaftReply } from '../../wire/replies.ts';
import { BaseHandler, type HttpReply, remoteAddressOf } from '../http/base-handler.ts';
import { mediaType } from '../http/wire.ts';
import { writeRefusal, writeReply } from './replies.ts';
import { FORWARDED_HEADER, methodsOf, readRequest } from './requests.ts';

/**
 * The body size limit for each route, which applies both before and after decompression. The limits differ
 * because a heartbeat lists every key, whereas a datum holds a single value.
 */
const LIMITS_BYTES: Readonly<Partial<Record<string, number>>> = {
  beat: Infinity,
  datum: 4_194_304,
  'datum/commit': 4_194_304,
};
/** The limit for the other routes, whose bodies describe at most one node. */
const SMALL_BYTES = 65_536;

export interface NacosHandlerOptions {
  readonly bodyLimitBytes: number;
  readonly receive: Receive;
}

export class NacosHandler extends BaseHandler {
  readonly #options: NacosHandlerOptions;

  constructor(options: NacosHandlerOptions) {
    super(options.bodyLimitBytes, writeRefusal);
    this.#options = options;
  }

  protected override async answer(
    req: IncomingMessage,
    res: ServerResponse,
    path: string,
  ): Promise<HttpReply> {
    const method = req.method ?? '';
    const methods = methodsOf(path);
    if (!methods.includes(method)) {
      res.setHeader('allow', methods.join(', '));
      const message = `unknown route: ${method} ${path}`;
      const status = methods.length > 0 ? 405 : 404;
      return { ...writeRefusal({ code: 'BAD_REQUEST', message }), status };
    }
    const request = await readRequest(method, path, await this.#incoming(req, path));
    const reply: RaftReply = await this.#options.receive(request, remoteAddressOf(req.socket));
    return writeReply((request as RaftRequest).type, reply);
  }

  async #incoming(req: IncomingMessage & { originalUrl?: string }, path: string) {
    const bodyLimitBytes = Math.min(this.#options.bodyLimitBytes, LIMITS_BYTES[path] ?? SMALL_BYTES);
    const [, query = ''] = (req.originalUrl ?? req.url ?? '').split('?', 2);
    return {
      query: new URLSearchParams(query),
      body: await this.bodies.read(req, bodyLimitBytes),
      isForm: mediaType(req) === 'application/x-www-form-urlencoded',
      // A Nacos follower adds a `key` header to the publishes that it forwards. If a leader that resumes from
      // a pause forwarded them again, they would overwrite the values written since.
      isForwarded: req.headers[FORWARDED_HEADER] !== undefined || req.headers['key'] !== undefined,
      bodyLimitBytes,
      parse: async (text: string) => this.bodies.parse(text, req.socket),
    };
  }
}
