import type { Elector, LeaderLostEvent, MakeLeaderEvent, RaftError, RaftNode } from 'raftbeat';
import type { RaftGroup } from 'raftbeat/host';
import type { Replica } from 'raftbeat/replicas';
import { expectTypeOf, test } from 'vitest';

declare const elector: Elector;

test('a node, a group and a replica are all electors', () => {
  expectTypeOf<RaftNode>().toExtend<Elector>();
  expectTypeOf<RaftGroup>().toExtend<Elector>();
  expectTypeOf<Replica>().toExtend<Elector>();
});

test('the listeners of an elector are typed by the event name', () => {
  elector
    .on('makeLeader', (event) => expectTypeOf(event).toEqualTypeOf<MakeLeaderEvent>())
    .once('leaderLost', (event) => expectTypeOf(event).toEqualTypeOf<LeaderLostEvent>())
    .off('error', (error) => expectTypeOf(error).toEqualTypeOf<RaftError>());
});

test('an elector rejects events that a group does not emit, and listeners for another event', () => {
  // @ts-expect-error: a group's warnings are emitted by its host
  elector.on('warning', () => {});
  // @ts-expect-error: this listener takes an error
  elector.on('makeLeader', (_: RaftError) => {});
});
