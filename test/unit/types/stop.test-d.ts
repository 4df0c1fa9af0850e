import type { RaftNode, StopOptions } from 'raftbeat';
import type { fromEnv } from 'raftbeat/env';
import type { RaftHost } from 'raftbeat/host';
import type { Replica } from 'raftbeat/replicas';
import { expectTypeOf, test } from 'vitest';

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
