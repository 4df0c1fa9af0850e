import type { BeatReply, Output, RaftStore, Receive, Transport } from 'raftbeat';
import { MemoryNetwork, type MemoryStore, RaftCore, RaftPeerSet } from 'raftbeat';
import type { FileGroupStore, FileStore } from 'raftbeat/file';
import type { RaftGroup } from 'raftbeat/host';
import { RaftHost } from 'raftbeat/host';
import type { HttpTransport } from 'raftbeat/http';
import type { LmdbStore } from 'raftbeat/lmdb';
import type { NacosTransport } from 'raftbeat/nacos';
import { storeContract, transportContract } from 'raftbeat/testing';
import type { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expectTypeOf, test } from 'vitest';

describe('the Transport interface', () => {
  test('is implemented by the built-in transports', () => {
    expectTypeOf<HttpTransport | NacosTransport | WebSocketTransport>().toExtend<Transport>();
    expectTypeOf(new MemoryNetwork().transport()).toExtend<Transport>();
  });

  test('requires only start(), request() and stop()', () => {
    class OfOnesOwn {
      async start(_local: string, _receive: Receive) {}
      async request(_to: string, _request: object, _options: { signal: AbortSignal }) {}
      async stop() {}
    }
    expectTypeOf<OfOnesOwn>().toExtend<Transport>();
  });

  test('requires stop()', () => {
    expectTypeOf<Omit<Transport, 'stop'>>().not.toExtend<Transport>();
  });
});

describe('the RaftStore interface', () => {
  test('is implemented by the built-in stores', () => {
    expectTypeOf<FileStore | LmdbStore | MemoryStore>().toExtend<RaftStore>();
    expectTypeOf<FileGroupStore>().not.toExtend<RaftStore>();
  });

  test('makes the fold() method optional', () => {
    expectTypeOf<Omit<RaftStore, 'fold'>>().toExtend<RaftStore>();
  });
});

describe('RaftCore', () => {
  const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b', 'c'] });
  const core = new RaftCore({ peers, random: () => 0 });
  const peer = {
    ip: 'b',
    state: 'LEADER',
    term: 1,
    voteFor: 'b',
    leaderDueMs: 1,
    heartbeatDueMs: 1,
  } as const;

  test('handles a heartbeat synchronously', () => {
    expectTypeOf(core.receivedBeat({ peer, datums: [] }, 0)).toEqualTypeOf<BeatReply>();
    // @ts-expect-error: the caller must pass the current time
    core.receivedBeat({ peer, datums: [] });
  });

  test('returns outputs as a discriminated union', () => {
    expectTypeOf(core.takeOutputs()).toEqualTypeOf<readonly Output[]>();
    expectTypeOf<Extract<Output, { type: 'save' }>['state']['term']>().toBeNumber();
    expectTypeOf<Extract<Output, { type: 'send' }>['to']>().toEqualTypeOf<readonly string[]>();
    expectTypeOf<Extract<Output, { type: 'write' }>>().toBeNever();
  });
});

describe('A host', () => {
  test('returns groups that have a fencing token but no registry methods', () => {
    const group = new RaftHost({ ip: 'a:1' }).group('billing');
    expectTypeOf(group).toEqualTypeOf<RaftGroup>();
    expectTypeOf(group.fencingToken).toEqualTypeOf<number | null>();
    expectTypeOf(group).not.toHaveProperty('publish');
    // @ts-expect-error: hosts have no registry
    new RaftHost({ ip: 'a:1', registry: true });
  });
});

describe('the store and transport contracts', () => {
  test('return plain test cases that work with any test runner', () => {
    for (const contract of [storeContract, transportContract]) {
      expectTypeOf(contract).returns.toExtend<readonly { name: string; run: () => Promise<void> }[]>();
    }
  });
});
