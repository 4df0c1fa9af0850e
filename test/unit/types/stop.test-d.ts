import type { Server } from 'node:http';
import { RaftNode, type StopOptions } from 'raftbeat';
import type { fromEnv } from 'raftbeat/env';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { expectTypeOf, test } from 'vitest';

declare const server: Server;
declare const options: StopOptions | undefined;
declare const any: RaftNode | RaftHost | Replica | ReturnType<typeof fromEnv>;
declare const node: RaftNode;
declare const host: RaftHost;
declare const replica: Replica;

test('stop() takes options on every kind of process', () => {
  expectTypeOf([node.stop(options), host.stop(options), replica.stop(options)]).toEqualTypeOf<
    Promise<void>[]
  >();
  expectTypeOf([any.stop(), any.stop({ crashed: true })]).toEqualTypeOf<Promise<void>[]>();
});

test('stop can be passed as a callback', () => {
  server.close(node.stop.bind(node)).close(host.stop.bind(host)).close(replica.stop.bind(replica));
  server.close(any.stop.bind(any));
  process.on('SIGTERM', node.stop.bind(node));
  expectTypeOf<Parameters<RaftNode['stop']>>().toEqualTypeOf<[]>();
});

test('stop can be replaced', () => {
  const stop = node.stop.bind(node);
  node.stop = async () => stop();
  node.stop = (...args) => stop(...args);
  expectTypeOf<{ stop: () => Promise<void> }>().toExtend<Pick<Replica, 'stop'>>();
});

test("a subclass's stop can take an argument of its own", () => {
  class Node extends RaftNode {
    override stop(_reason?: string) {
      return super.stop();
    }
  }
  class Host extends RaftHost {
    override stop(_options: { timeoutMs?: number } = {}) {
      return super.stop();
    }
  }
  class Own extends Replica {
    override stop(_isForced = false) {
      return super.stop();
    }
  }
  expectTypeOf<[Node, Host, Own]>().toExtend<[RaftNode, RaftHost, Replica]>();
});
