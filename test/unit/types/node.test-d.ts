import type {
  Datum,
  LeaderContext,
  LeaderElectFinishedEvent,
  LeaderLostEvent,
  MakeLeaderEvent,
  Member,
  PeerSnapshot,
  PeerState,
  Published,
  RaftErrorCode,
  RaftNodeOptions,
  RaftWarning,
  StateChangeEvent,
} from 'raftbeat';
import { RaftError, RaftNode } from 'raftbeat';
import { describe, expectTypeOf, test } from 'vitest';

declare const raft: RaftNode;

describe('node options', () => {
  test('require only `ip`', () => {
    expectTypeOf<{ ip: 'a:1' }>().toExtend<RaftNodeOptions>();
    // @ts-expect-error: ip is required
    new RaftNode({ members: ['a:1'] });
  });

  test('do not compile with an unknown option name or preset', () => {
    // @ts-expect-error: the option is called leaderTimeoutMs
    new RaftNode({ ip: 'a:1', electionTimeoutMs: 500 });
    // @ts-expect-error: there is no such preset
    new RaftNode({ ip: 'a:1', preset: 'man' });
  });

  test('allow `members` to be a readonly array of ids and member objects', () => {
    expectTypeOf<readonly ['a:1', { readonly ip: 'b:1'; readonly observer: true }]>().toExtend<
      NonNullable<RaftNodeOptions['members']>
    >();
    expectTypeOf<{ ip: 'a:1'; priority: '1' }>().not.toExtend<Member>();
  });
});

describe('A node', () => {
  test('has typed getters for its state', () => {
    expectTypeOf(raft.state).toEqualTypeOf<PeerState>();
    expectTypeOf(raft.state).toEqualTypeOf<'FOLLOWER' | 'CANDIDATE' | 'LEADER'>();
    expectTypeOf(raft.leader).toEqualTypeOf<PeerSnapshot | null>();
    expectTypeOf(raft.isLeader()).toEqualTypeOf<boolean>();
  });

  test('has a nullable fencing token', () => {
    expectTypeOf(raft.fencingToken).toEqualTypeOf<number | null>();
    expectTypeOf<LeaderContext['fencingToken']>().toEqualTypeOf<number>();
  });

  test('accepts synchronous and asynchronous jobs', () => {
    expectTypeOf(raft.whileLeader).toBeCallableWith(async ({ signal }) => signal.throwIfAborted());
    expectTypeOf(raft.whileLeader).toBeCallableWith(() => 1);
    expectTypeOf(raft.whileLeader).returns.toEqualTypeOf<Promise<void>>();
    // @ts-expect-error: the argument of a job does not contain the leader
    raft.whileLeader(({ leader }) => leader);
  });

  test('supports `await using`', () => {
    expectTypeOf(raft).toExtend<AsyncDisposable>();
  });

  test("infers each listener's argument type from the event name", () => {
    raft.on('makeLeader', (event) => expectTypeOf(event).toEqualTypeOf<MakeLeaderEvent>());
    raft.on('leaderLost', (event) => expectTypeOf(event).toEqualTypeOf<LeaderLostEvent>());
    raft.on('leaderElectFinished', (event) => expectTypeOf(event).toEqualTypeOf<LeaderElectFinishedEvent>());
    raft.on('stateChange', (event) => expectTypeOf(event).toEqualTypeOf<StateChangeEvent>());
    raft.on('warning', (warning) => expectTypeOf(warning).toEqualTypeOf<RaftWarning>());
    raft.on('error', (error) => expectTypeOf(error).toEqualTypeOf<RaftError>());
    // @ts-expect-error: there is no such event
    raft.on('leader', () => {});
  });
});

describe('The registry', () => {
  test('accepts values of any type, and returns them as `unknown`', () => {
    expectTypeOf(raft.publish).toBeCallableWith('key', { any: ['value', null] }, { ifTimestamp: 0 });
    expectTypeOf(raft.publish).returns.resolves.toEqualTypeOf<Published>();
    expectTypeOf(raft.getDatum).returns.toEqualTypeOf<Datum | null>();
    expectTypeOf(raft.readDatum).returns.resolves.toEqualTypeOf<Datum | null>();
    expectTypeOf<Datum['value']>().toBeUnknown();
  });

  test('can be watched by key or by prefix', () => {
    expectTypeOf(raft.listen).toBeCallableWith('key', () => {});
    raft.listen({ prefix: 'service/' }, (datum, key) => {
      expectTypeOf(datum).toEqualTypeOf<Datum | null>();
      expectTypeOf(key).toBeString();
    });
    // @ts-expect-error: regular expressions are not supported
    raft.listen(/service/, () => {});
  });
});

describe('RaftError', () => {
  test('has a `code` typed as a fixed union of strings', () => {
    expectTypeOf(new RaftError('BUSY', '').code).toEqualTypeOf<RaftErrorCode>();
    expectTypeOf<'NOT_LEADER'>().toExtend<RaftErrorCode>();
    expectTypeOf<string>().not.toExtend<RaftErrorCode>();
    // @ts-expect-error: the code is spelled BUSY
    new RaftError('busy', '');
  });
});
