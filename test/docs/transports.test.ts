// Runs every transport class in the README, the manual and the examples through the contract, a failing send
// and unreadable messages. The programs in examples/pubsub need a broker: see test/integration/brokers/pubsub.
import { EventEmitter, once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import express from 'express';
import * as raftbeat from 'raftbeat';
import { transportContract } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { cleanups } from '../support/cleanups.ts';
import { testContract } from '../support/contract-tests.ts';
import { freeAddresses } from '../support/ports.ts';
import { forbidUnhandledRejections, settle } from '../support/promises.ts';
import { slowTest } from '../support/sweeps.ts';
import { DOCUMENTS, fragmentOf, ROOT, recipesOf } from './documents.ts';
import { Workspace } from './workspace.ts';

forbidUnhandledRejections();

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

/**
 * Compiles `source`, and returns a function that evaluates it with the given `process`. If the
 * program has stand-in `routes`, they become a property of the class.
 */
function compile(
  source: string,
  className: string,
): (process: object) => new (token: string) => raftbeat.Transport {
  const { code } = transformSync(source, { loader: 'ts', format: 'cjs', target: 'node26' });
  const load = (id: string): unknown => (id === 'raftbeat' ? raftbeat : createRequire(import.meta.url)(id));
  const result = `Object.assign(${className}, { process, routes: typeof routes === 'object' && routes })`;
  return new Function('require', 'module', 'process', `${code}\nreturn ${result};`).bind(null, load, {});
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

const UNREADABLE = ['hello', '', 'null', '{"order":1}'];
const UNREADABLE_VALUES = ['hello', '', null, { order: 1 }];

/** Two started transports, of which `receiver` has the address `to`. */
interface Link {
  readonly sender: raftbeat.Transport;
  readonly receiver: raftbeat.Transport;
  readonly to: string;
  readonly servers: readonly (Server | undefined)[];
}

/** How to disturb the medium of one transport class. */
interface Faults {
  sendUnreadable(link: Link): unknown;
  breakSending(link: Link): unknown;
}

const standInsOf = (transport: raftbeat.Transport) => Object(transport.constructor);

function refuse(): never {
  throw new Error('connection refused');
}

const FAULTS: Readonly<Record<string, Faults>> = {
  RpcTransport: {
    sendUnreadable: ({ receiver, to }) =>
      Promise.all(UNREADABLE_VALUES.map(standInsOf(receiver).routes.get(to))),
    breakSending: ({ sender, to }) => standInsOf(sender).routes.set(to, async () => refuse()),
  },
  ExpressTransport: {
    async sendUnreadable({ to }) {
      const headers = { authorization: 'Bearer a token', 'content-type': 'application/json' };
      for (const body of UNREADABLE)
        await (await fetch(`http://${to}/internal/raft`, { method: 'POST', headers, body })).text();
    },
    breakSending: ({ servers }) => servers[1]?.close().closeAllConnections(),
  },
  TcpTransport: {
    async sendUnreadable({ to }) {
      const { port, hostname } = new URL(`tcp://${to}`);
      for (const text of UNREADABLE) await once(connect(Number(port), hostname).end(text).resume(), 'close');
    },
    breakSending: ({ receiver }) => receiver.stop(),
  },
  IpcTransport: {
    sendUnreadable({ receiver }) {
      for (const value of UNREADABLE_VALUES) standInsOf(receiver).process.emit('message', value);
    },
    breakSending({ sender, to }) {
      // Sending the reply to this request fails too.
      Object.assign(standInsOf(sender).process, { send: refuse }).emit('message', { from: to, request: {} });
    },
  },
};

test('every transport class in the documentation is extracted, and has its faults', () => {
  expect(new Set(transports.map(({ className }) => className))).toEqual(new Set(Object.keys(FAULTS)));
});

describe.each(transports)('The transport $className in $name', ({ source, className }) => {
  const evaluate = compile(source, className);
  async function create(count: number) {
    const ips = await freeAddresses(count);
    const classes = source.includes('process.send')
      ? fakeChildren(ips).map(evaluate)
      : Array(count).fill(evaluate(process));
    const made = classes.map((Transport) => new Transport('a token'));
    const servers = await Promise.all(made.map((transport, at) => serve(transport, ips[at])));
    const dispose = async (): Promise<void> => {
      for (const server of servers) server?.close().closeAllConnections();
    };
    return { ips, transports: made, servers, dispose };
  }
  testContract(transportContract({ create }), { concurrent: true });

  /** Starts a real node on each transport, because a transport relies on the node to validate requests. */
  async function startLink(): Promise<Link> {
    const { ips, transports: made, servers, dispose } = await create(2);
    const nodes = ips.map((ip, at) => new raftbeat.RaftNode({ ip, members: [ip], transport: made[at] }));
    cleanups.push(dispose, ...nodes.map((node) => () => node.stop()));
    await Promise.all(nodes.map((node) => node.start()));
    return { sender: made[0], receiver: made[1], to: ips[1]!, servers };
  }

  test('still answers after unreadable messages', async () => {
    const link = await startLink();
    await FAULTS[className]!.sendUnreadable(link);
    const reply = await link.sender.request(link.to, { type: 'peer' }, new AbortController());
    expect(reply).toMatchObject({ ip: link.to });
  });

  test('rejects a request that cannot be sent, and leaves no rejection unhandled', async () => {
    const link = await startLink();
    await FAULTS[className]!.breakSending(link);
    const deadline = new AbortController();
    await expect(link.sender.request(link.to, { type: 'peer' }, deadline)).rejects.toThrow();
    deadline.abort();
    await settle();
  });
});

test("the manual's MQTT program is the tested example", () => {
  const example = readFileSync(join(ROOT, 'examples/pubsub/mqtt.ts'), 'utf8');
  expect(example).toContain(fragmentOf('src/docs/own-transport.md', 'mqtt'));
});

slowTest("the manual's bus reports unreadable messages and failing sends, and survives them", async () => {
  const faults = `
    for (const text of ${JSON.stringify(UNREADABLE)}) bus.emit('raft', text);
    bus.emit = () => Promise.reject(new Error('connection refused'));
    await nodes[0].stop();
    await nodes[0].start();
    delete bus.emit;
    const leader =`;
  await using workspace = await Workspace.create();
  const run = workspace.run([
    workspace.add(recipesOf('src/docs/own-transport.md')('const leader =', faults)),
  ]);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stderr).toMatch(/BAD_MESSAGE.*SEND_FAILED.*connection refused/s);
});
