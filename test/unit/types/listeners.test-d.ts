import type { EventEmitter } from 'eventemitter3';
import {
  type Elector,
  type LeaderLostEvent,
  type ListenerMethod,
  type MakeLeaderEvent,
  type RaftError,
  type RaftEvents,
  RaftNode,
  type RaftNodeEvents,
  type RaftPeerSet,
  type RaftWarning,
} from 'raftbeat';
import type { Discovery } from 'raftbeat/discovery';
import type { RaftGroup, RaftHost } from 'raftbeat/host';
import type { Jobs } from 'raftbeat/jobs';
import { type NodeOrReplica, Replica, type ReplicaEvents } from 'raftbeat/replicas';
import { expectTypeOf, test } from 'vitest';

declare const node: RaftNode;
declare const raft: NodeOrReplica;

type Emitters = RaftNode | Replica | RaftGroup | RaftHost | RaftPeerSet | Discovery;

/** Whether the listener of a method has a result other than `any`. typescript-eslint objects to `void`. */
type LimitsResult<Method> = Method extends (name: never, listener: infer Listener) => unknown
  ? NonNullable<Listener> extends (...args: never) => infer Result
    ? 0 extends 1 & Result
      ? false
      : true
    : true
  : true;

test('a listener may return a promise', () => {
  type Methods = 'on' | 'once' | 'off';
  expectTypeOf<LimitsResult<Emitters[Methods | 'addListener' | 'removeListener']>>().toEqualTypeOf<false>();
  expectTypeOf<LimitsResult<Elector[Methods]>>().toEqualTypeOf<false>();
  expectTypeOf<LimitsResult<NodeOrReplica[Methods]>>().toEqualTypeOf<false>();
  expectTypeOf<LimitsResult<EventEmitter<RaftEvents>[Methods]>>().toEqualTypeOf<true>();
});

test("overrides and test doubles may use eventemitter3's listener types", () => {
  class Traced extends RaftNode {
    override on(...args: Parameters<RaftNode['on']>): this {
      return super.on(...args);
    }
  }
  class Counted extends Replica {
    override on<T extends keyof ReplicaEvents>(
      name: T,
      fn: EventEmitter.EventListener<ReplicaEvents, T>,
    ): this {
      return super.on(name, fn);
    }
  }
  const stub: Pick<RaftNode, 'on'> = { on: (name, fn) => node.on(name, fn) };
  expectTypeOf(stub.on('makeLeader', (event) => [event].length)).toEqualTypeOf<RaftNode>();
  expectTypeOf<Traced>().toExtend<RaftNode>();
  expectTypeOf<Counted>().toExtend<Elector>();
  expectTypeOf<Replica>().toExtend<EventEmitter<ReplicaEvents>>();
  expectTypeOf<(name: keyof RaftEvents, fn: RaftEvents[keyof RaftEvents]) => void>().toExtend<
    ListenerMethod<void>
  >();
});

test('an async listener and an interface that extends RaftNode compile', () => {
  node.on('leaderLost', async () => new Promise<void>((done) => queueMicrotask(() => done())));
  interface Extended extends RaftNode {
    readonly region: string;
  }
  expectTypeOf<Extended>().toExtend<EventEmitter<RaftNodeEvents>>();
});

test('NodeOrReplica accepts a node or a replica, but not a group', () => {
  expectTypeOf<RaftNode | Replica | Jobs>().toExtend<NodeOrReplica>();
  expectTypeOf<RaftGroup>().not.toExtend<NodeOrReplica>();
});

test('NodeOrReplica can be passed on, and narrowed', () => {
  expectTypeOf(raft).toExtend<Elector>();
  expectTypeOf(raft).toExtend<RaftNode | Replica>();
  expectTypeOf(raft instanceof Replica ? raft.label : raft.ip).toBeString();
});

test('NodeOrReplica infers the argument of each listener in a chain', () => {
  const same = raft
    .on('makeLeader', (event) => expectTypeOf(event).toEqualTypeOf<MakeLeaderEvent>())
    .on('warning', (warning) => expectTypeOf(warning).toEqualTypeOf<RaftWarning>())
    .once('leaderLost', (event) => expectTypeOf(event).toEqualTypeOf<LeaderLostEvent>())
    .off('error', (error) => expectTypeOf(error).toEqualTypeOf<RaftError>());
  expectTypeOf(same.start()).toEqualTypeOf<Promise<void>>();
  // @ts-expect-error: only a node emits this event
  raft.on('nacosDatum', () => {});
});
