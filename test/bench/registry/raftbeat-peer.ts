/** A raftbeat node with HTTP or WebSockets, a file store and an in-process load generator. */

import { createRequire } from 'node:module';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { serve } from '../../support/worker.ts';
import { type Load, load, type Order, VALUE_BYTES } from './load.ts';
import { watchedTransport } from './watched-transport.ts';

const RESOLUTION_MS = 1;
/** The number of concurrent writers that fill the registry. */
const FILLERS = 256;
/** The backoff after a failed write. */
const PAUSE_MS = 250;

const [ip = '', members = '', directory = '', transport = '', release = ''] = process.argv.slice(2);
const library = { RaftNode, FileStore, HttpTransport, WebSocketTransport };
if (release !== '')
  for (const subpath of ['', '/file', '/http', '/websocket'])
    Object.assign(library, createRequire(`${release}/package.json`)(`raftbeat${subpath}`));
const http = watchedTransport(library.HttpTransport);
const raft = new library.RaftNode({
  ip,
  members: members === '' ? [] : members.split(','),
  transport: transport === 'websocket' ? new library.WebSocketTransport() : http,
  store: new library.FileStore(`${directory}/${ip.replace(':', '-')}`),
  registry: true,
});
raft.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});
const loop = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
const value = 'x'.repeat(VALUE_BYTES - 2);

const calls = {
  start: async () => raft.start(),
  leads: async () => raft.isLeader(),
  knowsLeader: async () => raft.leader !== null,
  load: async (order: Order): Promise<Load> => load((key) => raft.publish(key, value), order),
  /** Publishes `count` keys, retrying across leader changes. Returns the number of retries. */
  fill: async (count: number) => {
    let next = 0;
    let repeated = 0;
    const publish = async (key: string): Promise<unknown> => {
      try {
        return await raft.publish(key, value);
      } catch {
        repeated++;
        await delay(PAUSE_MS);
        return publish(key);
      }
    };
    const filler = async (): Promise<void> => {
      while (next < count) await publish(`service/${next++}`);
    };
    await Promise.all(Array.from({ length: FILLERS }, filler));
    return repeated;
  },
  publish: async (key: string) => raft.publish(key, value),
  addPeer: async (other: string) => raft.addPeer(other),
  has: async (key: string) => raft.getDatum(key) !== null,
  /** Returns the incoming HTTP traffic since the last call. */
  traffic: async () => http.takeTraffic(),
  /** Returns the longest time for which the event loop was blocked since the last call, in ms. */
  loopBlocked: async () => {
    const longestMs = loop.max / 1e6 - RESOLUTION_MS;
    loop.reset();
    loop.enable();
    return Math.max(0, longestMs);
  },
};

export type PeerCalls = typeof calls;
serve(calls, directory);
