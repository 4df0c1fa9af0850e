import type { Elector, LeaderLostEvent, MakeLeaderEvent, RaftError, RaftNode } from 'raftbeat';
import type { RaftGroup } from 'raftbeat/host';
import type { Replica } from 'raftbeat/replicas';
import { expectTypeOf, test } from 'vitest';

declare const elector: Elector;

test('RaftNode, RaftGroup and Replica all implement the Elector interface', () => {
  expectTypeOf<RaftNode>().toExtend<Elector>();
  expectTypeOf<RaftGroup>().toExtend<Elector>();
  expectTypeOf<Replica>().toExtend<Elector>();
});

test("Elector.on() infers the listener's argument type from the event name", () => {
  elector
    .on('makeLeader', (event) => expectTypeOf(event).toEqualTypeOf<MakeLeaderEvent>())
    .once('leaderLost', (event) => expectTypeOf(event).toEqualTypeOf<LeaderLostEvent>())
    .off('error', (error) => expectTypeOf(error).toEqualTypeOf<RaftError>());
});

test('Elector.on() does not compile with an unsupported event or a mismatched listener', () => {
  // @ts-expect-error: a group's warnings are emitted by its host
  elector.on('warning', () => {});
  // @ts-expect-error: this listener takes an error
  elector.on('makeLeader', (_: RaftError) => {});
});
