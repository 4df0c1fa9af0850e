import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { Replication } from '../../../../src/core/registry/replication.ts';
import { B, C } from '../../../support/core/cluster.ts';
import { batch, holding, LIMITS, RegistryFixture, rev, seqs } from '../../../support/core/registry.ts';

const TIMING = { heartbeatMs: 100, requestTimeoutMs: 30 };
const BACKLOG = ['b: 2,3,4'];
const ONE_BATCH = ['b: 2'];

const reply = (match: string, ok = true) => ({ ok, match: rev(match), base: rev(match), last: rev(match) });

/** Returns a leader with the batches in `log`. Its followers b, c and d hold only the first. */
function leader(log = '1/1 1/2 1/3 1/4') {
  const datums = holding(log);
  const replication = new Replication(datums, new Map(), LIMITS.maxMessageSize, TIMING);
  for (const ip of ['b', 'c', 'd']) replication.answered(ip, reply('1/1', false), false);
  const send = (now: number, isBeat = false, followers = ['b']) =>
    replication.messages(followers, isBeat, now).map(({ to, data }) => `${to}: ${seqs(data.batches)}`);
  /** Reports that the last message to `followers` failed as `UNREACHABLE`, and returns the next. */
  const retry = (now: number, isBeat = false, followers = ['b']) => {
    for (const ip of followers) replication.failed(ip, 'UNREACHABLE');
    return send(now, isBeat, followers);
  };
  return { datums, replication, send, retry };
}

describe('an unreachable follower', () => {
  test.each([
    ['writes', false],
    ['heartbeats', true],
  ])('gets its backlog with the first retry, and then once per heartbeat interval, in %s', (_, isBeat) => {
    const { retry } = leader();
    expect(retry(10, isBeat)).toEqual(BACKLOG);
    for (const now of [10, 50, 109]) expect(retry(now, isBeat)).toEqual(ONE_BATCH);
    expect(retry(110, isBeat)).toEqual(BACKLOG);
    expect(retry(209, isBeat)).toEqual(ONE_BATCH);
    expect(retry(1_000, isBeat)).toEqual(BACKLOG);
    expect(retry(1_001, isBeat)).toEqual(ONE_BATCH);
  });

  test('does not lose its turn to a heartbeat that is empty because a batch is in flight', () => {
    const { retry, send } = leader();
    retry(0);
    expect(retry(99)).toEqual(ONE_BATCH);
    expect(send(100, true)).toEqual(['b: ']);
    expect(retry(101)).toEqual(BACKLOG);
  });

  test('does not lose its turn while it has no backlog', () => {
    const { datums, retry } = leader('1/1');
    expect(retry(0, true)).toEqual(['b: ']);
    for (const revision of ['1/2', '1/3', '1/4']) datums.append(batch(revision));
    expect(retry(1)).toEqual(BACKLOG);
  });

  test('gets the rest of its backlog as soon as it acknowledges the single batch', () => {
    const { replication, retry, send } = leader();
    retry(0);
    expect(retry(1)).toEqual(ONE_BATCH);
    replication.answered('b', reply('1/2'), false);
    expect(send(2)).toEqual(['b: 3,4']);
  });

  test.each<[string, (replication: Replication) => void]>([
    ['a reply without progress', (it) => it.answered('b', reply('1/1'), false)],
    ['a reply that rejects the batch', (it) => it.answered('b', reply('1/1', false), false)],
    ['a reply without data', (it) => it.answered('b', undefined, false)],
    ['a timeout', (it) => it.failed('b', 'TIMEOUT')],
    ['an error reply', (it) => it.failed('b', 'REJOINING')],
  ])('gets full messages again after %s', (_, happen) => {
    const { replication, retry, send } = leader();
    retry(0);
    expect(retry(1)).toEqual(ONE_BATCH);
    happen(replication);
    expect([send(31), send(61)]).toEqual([BACKLOG, BACKLOG]);
    expect([retry(62), retry(63)]).toEqual([BACKLOG, ONE_BATCH]);
  });

  test.each([
    ['bcd', ['b,d: 2', 'c: 2,3,4']],
    ['cbd', ['c: 2,3,4', 'b,d: 2']],
  ])('shares a message only with followers that have its size limit, in the order %s', (order, expected) => {
    const { retry, send } = leader();
    retry(0, false, ['b', 'd']);
    expect(send(30, false, [...order])).toEqual(expected);
    expect(send(100, false, [...order])).toEqual([`${[...order]}: 2,3,4`]);
  });

  test('costs the leader one batch per write, while the other follower commits', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    for (const ip of [B, C]) fixture.ack(ip, fixture.last);
    const error = new RaftError('UNREACHABLE', 'connection refused');
    const sent: number[] = [];
    for (let count = 1; count <= 6; count++) {
      fixture.clearSent();
      const [id] = fixture.write({ key: 'count', value: `${count}` });
      fixture.ack(B, fixture.last);
      expect(fixture.outcome(id)).toMatch(/^ok/);
      for (const request of fixture.requests('beat', C)) {
        sent.push(request.data?.batches.length ?? 0);
        fixture.input(() => fixture.node.core.requestFailed(C, request, error, fixture.cluster.now));
      }
    }
    expect(sent).toEqual([1, 2, 1, 1, 1, 1]);
  });
});
