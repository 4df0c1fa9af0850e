// Rejects ways to set up the transport that Node would accept, with an effect that nobody intends.
import type { ServerResponse } from 'node:http';
import { checkOption, RaftError } from '../../core/errors.ts';
import { hasMethods } from '../../runtime/options/options.ts';
import { isEmpty } from './credentials.ts';
import type { HttpTransportOptions } from './options.ts';

const IF_UNDEFINED = { host: 'all interfaces', port: 'a random port' } as const;

/** @throws RaftError `BAD_OPTION` */
export function checkMistakes({ bind, server, tls }: HttpTransportOptions): void {
  checkBind(bind);
  checkOption(
    'server',
    !hasMethods(server, 'use') || hasMethods(server, 'address'),
    'the server that app.listen() or http.createServer() returns, but got an Express or Koa application',
  );
  checkOption(
    'tls.ca',
    !isEmpty(tls?.ca),
    "the contents of your cluster's CA file, but it is empty, so Node could trust every public certificate",
  );
  checkOption(
    'tls.reloadCallback',
    !tls?.reloadCallback || typeof tls.reloadCallback === 'function',
    'a function; pass the function itself, without calling it',
  );
}

/** @throws RaftError `BAD_OPTION` */
export function checkBind(bind: HttpTransportOptions['bind']): void {
  checkOption(
    'bind',
    !bind || typeof bind === 'object',
    "an object, such as { port: 7002 } or { host: '127.0.0.1' }",
    bind,
  );
  const given = { ...bind };
  for (const field of ['host', 'port'] as const)
    checkOption(
      `bind.${field}`,
      !(field in given) || given[field] !== undefined,
      `a value, but it is undefined, so the node would listen on ${IF_UNDEFINED[field]}. Omit the field to use the node's address`,
    );
}

/** @throws RaftError `BAD_OPTION` if a framework has called the handler with arguments of its own */
export function checkResponse(response: ServerResponse): void {
  if (typeof response?.writeHead === 'function') return;
  throw new RaftError(
    'BAD_OPTION',
    "transport.handler needs the request and response of node:http. In Koa or Hono, pass the application's http.Server as the transport's server option instead. In Fastify, pass request.raw and reply.raw",
  );
}
