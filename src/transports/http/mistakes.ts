// Diagnoses ways to set up the transport that are probably unintended. Working programs may rely on the options'
// effects, so they only get a warning.
import type { ServerResponse } from 'node:http';
import { RaftError } from '../../core/errors.js';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import { hasMethods } from '../../runtime/options/options.js';
import { isEmpty } from './credentials.js';
import type { HttpTlsOptions, HttpTransportOptions } from './options.js';

const IF_UNDEFINED = { host: 'all interfaces', port: 'a random port' } as const;

export function optionWarnings({ bind, server, tls }: HttpTransportOptions): readonly RaftWarning[] {
  return [
    ...ignoredBindWarnings(bind),
    ...undefinedBindWarnings(bind),
    ...serverWarnings(server),
    ...emptyCaWarnings(tls),
    ...reloadWarnings(tls),
  ];
}

export function ignoredBindWarnings(bind: unknown): readonly RaftWarning[] {
  if (!bind || typeof bind === 'object') return [];
  const message = `bind is ignored, because it is a ${typeof bind}. Pass an object, such as { port: 7002 } or { host: '127.0.0.1' }`;
  return [{ code: 'UNKNOWN_OPTION', message }];
}

function undefinedBindWarnings(bind: HttpTransportOptions['bind']): readonly RaftWarning[] {
  const given = { ...bind };
  return (['host', 'port'] as const)
    .filter((field) => field in given && given[field] === undefined)
    .map((field) => ({
      code: 'SUSPICIOUS_VALUE',
      message: `bind.${field} is undefined, so this node listens on ${IF_UNDEFINED[field]}, whatever its address and RAFTBEAT_BIND say. Give the field a value, or omit it`,
    }));
}

function serverWarnings(server: unknown): readonly RaftWarning[] {
  if (!hasMethods(server, 'use') || hasMethods(server, 'address')) return [];
  const message =
    'server is an Express or Koa application instead of an http.Server, so it passes no requests to this node. Pass the server that app.listen() or http.createServer() returns';
  return [{ code: 'SUSPICIOUS_VALUE', message }];
}

function emptyCaWarnings(tls: HttpTlsOptions | undefined): readonly RaftWarning[] {
  if (tls?.requestCert !== true || !isEmpty(tls.ca)) return [];
  const message =
    "tls.ca is empty, so Node trusts either no peer or all of its default CAs. In the second case, anyone with a public certificate can act as a cluster member. Pass the contents of your cluster's CA file";
  return [{ code: 'SUSPICIOUS_VALUE', message }];
}

function reloadWarnings(tls: HttpTlsOptions | undefined): readonly RaftWarning[] {
  if (!tls?.reloadCallback || typeof tls.reloadCallback === 'function') return [];
  const message =
    'tls.reloadCallback is not a function, so this node never reloads its certificate. Pass the function itself, without calling it';
  return [{ code: 'SUSPICIOUS_VALUE', message }];
}

/** @throws RaftError `BAD_OPTION` if a framework has called the handler with arguments of its own */
export function checkResponse(response: ServerResponse): void {
  if (typeof response?.writeHead === 'function') return;
  throw new RaftError(
    'BAD_OPTION',
    "transport.handler needs the request and response of node:http. In Koa or Hono, pass the application's http.Server as the transport's server option instead. In Fastify, pass request.raw and reply.raw",
  );
}
