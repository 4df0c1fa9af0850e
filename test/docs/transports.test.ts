// Runs every transport class in the README, the manual and the examples through the contract.
import { EventEmitter, once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import express from 'express';
import * as raftbeat from 'raftbeat';
import { transportContract } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { testContract } from '../support/contract-tests.js';
import { freeAddresses } from '../support/ports.js';
import { DOCUMENTS, ROOT } from './documents.js';

const TRANSPORT_CLASS = /\bclass (\w+) implements Transport\b/g;
const TOP_LEVEL_FUNCTION = /^(?:async )?function [\s\S]*?^}$/gm;

const examples = readdirSync(join(ROOT, 'examples'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts'))
  .map((path) => ({ name: `examples/${path}`, code: readFileSync(join(ROOT, 'examples', path), 'utf8') }));

/**
 * The source code of each documented transport. It consists of the documented program up to the end of the
 * transport class, plus any functions that follow the class. The statements that use the class are dropped.
 */
const transports = [...DOCUMENTS.flatMap(({ snippets }) => snippets), ...examples].flatMap(({ name, code }) =>
  [...code.matchAll(TRANSPORT_CLASS)].map(({ 1: className = '', index }) => {
    const end = code.indexOf('\n}\n', index) + 2;
    const source = [code.slice(0, end), ...(code.slice(end).match(TOP_LEVEL_FUNCTION) ?? [])].join('\n');
    return { name, className, source };
  }),
);

/** Compiles `source`, and returns a function that evaluates it with the given `process`. */
function compile(
  source: string,
  className: string,
): (process: object) => new (token: string) => raftbeat.Transport {
  const { code } = transformSync(source, { loader: 'ts', format: 'cjs', target: 'node20' });
  const load = (id: string): unknown => (id === 'raftbeat' ? raftbeat : createRequire(import.meta.url)(id));
  return new Function('require', 'module', 'process', `${code}\nreturn ${className};`).bind(null, load, {});
}

/** Stands in for child processes whose parent forwards their messages. */
function fakeChildren(ips: readonly string[]): EventEmitter[] {
  const send = (message: { to: string }): void => {
    const json = JSON.stringify(message);
    setImmediate(() => children[ips.indexOf(message.to)]?.emit('message', JSON.parse(json)));
  };
  const children = ips.map(() => Object.assign(new EventEmitter(), { send }));
  return children;
}

/** Serves the route of a transport that relies on the application's server. */
async function serve(transport: { readonly router?: express.Router }, ip = ''): Promise<Server | undefined> {
  if (transport.router === undefined) return undefined;
  const { port, hostname } = new URL(`http://${ip}`);
  const server = express().use(transport.router).listen(Number(port), hostname);
  await once(server, 'listening');
  return server;
}

test('all four example transport classes are extracted from the documentation for testing', () => {
  expect(transports.map(({ className }) => className)).toEqual(
    expect.arrayContaining(['BusTransport', 'ExpressTransport', 'TcpTransport', 'IpcTransport']),
  );
});

describe.each(transports)('The transport $className in $name', ({ source, className }) => {
  const evaluate = compile(source, className);
  const cases = transportContract({
    async create(count) {
      const ips = await freeAddresses(count);
      const classes = source.includes('process.send')
        ? fakeChildren(ips).map(evaluate)
        : Array(count).fill(evaluate(process));
      const made = classes.map((Transport) => new Transport('a token'));
      const servers = await Promise.all(made.map((transport, at) => serve(transport, ips[at])));
      const dispose = async (): Promise<void> => {
        for (const server of servers) server?.close().closeAllConnections();
      };
      return { ips, transports: made, dispose };
    },
  });
  testContract(cases, { concurrent: true });
});
