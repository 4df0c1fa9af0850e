import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Beats } from '../../../src/core/messages.ts';
import { RemoteFollower } from '../../../src/host/heartbeats/remote-follower.ts';
import { RemoteLeader } from '../../../src/host/heartbeats/remote-leader.ts';
import { A, L } from '../../support/constants.ts';
import { SEED } from '../../support/messages.ts';

function beats(fields: Partial<Beats>): Beats {
  return {
    ip: A,
    process: 1,
    leaderTimeoutMs: L,
    sentAt: 0,
    since: 0,
    version: 1,
    led: [],
    unled: [],
    ...fields,
  };
}

const led = (...names: readonly string[]) => names.map((group) => ({ group, term: 1 }));

describe('when heartbeats list the groups that a host leads', () => {
  test('the receiver stores at most 100,000 groups', () => {
    const host = new RemoteLeader(A);
    const names = Array.from({ length: 100_001 }, (_, at) => `group ${at}`);
    host.applyChanges(beats({ led: led(...names) }), (group) => group);
    expect([host.termOf('group 99999'), host.termOf('group 100000')]).toEqual([1, null]);
    host.applyChanges(
      beats({ since: 1, version: 2, led: [{ group: 'group 7', term: 2 }] }),
      (group) => group,
    );
    expect(host.termOf('group 7')).toBe(2);
  });

  const answer = (version: number) => ({ process: 1, sentAt: version, version, refused: [] });
  const termOf = (group: string): number | null => (group === 'a' ? null : 7);

  test('the first heartbeat lists all groups, and later heartbeats list only changes', () => {
    const host = new RemoteFollower(A);
    for (const [at, group] of ['a', 'b', 'c', 'a'].entries()) host.changed(group, at + 1);
    const led = ['b', 'c'].map((group) => ({ group, term: 7 }));
    expect(host.changes(4, termOf)).toEqual({ since: 0, version: 4, led, unled: ['a'] });
    host.onReply(answer(2), 4, 0);
    expect(host.changes(4, termOf)).toEqual({ since: 2, version: 4, led: led.slice(1), unled: ['a'] });
    host.onReply(answer(4), 4, 0);
    expect(host.changes(4, termOf)).toEqual({ since: 4, version: 4, led: [], unled: [] });
  });

  test('a long list is split into messages under 1 MiB', () => {
    const host = new RemoteFollower(A);
    const names = Array.from({ length: 5_000 }, (_, at) => `${at}${'\u7d44'.repeat(250)}`);
    for (const [at, name] of names.entries()) host.changed(name, at + 1);
    const listed: string[] = [];
    while (host.version < names.length) {
      const sent = host.changes(names.length, termOf);
      expect(sent.since).toBe(host.version);
      expect(Buffer.byteLength(JSON.stringify(sent))).toBeLessThan(1_000_000);
      listed.push(...sent.led.map(({ group }) => group));
      host.onReply(answer(sent.version), sent.version, 0);
    }
    expect(listed).toEqual(names);
  });
});

describe('when a follower tracks which groups a host leads', () => {
  /**
   * Returns a follower's copy of the leader's group list. The copy is at version 3, and the follower has
   * already accepted that host as the leader of the groups `a` and `b`.
   */
  function confirmedCopy(): RemoteLeader {
    const host = new RemoteLeader(A);
    expect(host.applyChanges(beats({ version: 3, led: led('a', 'b') }), (group) => group)).toBe(true);
    host.unconfirmed.clear();
    return host;
  }

  /**
   * Passes a heartbeat to `host`. Returns the term of each group, the groups that were passed to the `detach`
   * callback, and the groups in which the follower has not yet accepted the sender as the leader.
   */
  function apply(host: RemoteLeader, fields: Partial<Beats>) {
    const left: string[] = [];
    const counts = host.applyChanges(beats(fields), (group) => {
      left.push(group);
      return group;
    });
    const terms = ['a', 'b', 'c'].map((group) => host.termOf(group));
    return { counts, left, terms, unconfirmed: [...host.unconfirmed], version: host.version };
  }

  test('the leader of a newly announced group is initially unconfirmed', () => {
    const host = new RemoteLeader(A);
    expect(apply(host, { version: 3, led: led('a', 'b') })).toEqual({
      counts: true,
      left: ['a', 'b'],
      terms: [1, 1, null],
      unconfirmed: ['a', 'b'],
      version: 3,
    });
  });

  test('a heartbeat without changes leaves the tracked groups as they are', () => {
    expect(apply(confirmedCopy(), { since: 3, version: 3 })).toEqual({
      counts: true,
      left: [],
      terms: [1, 1, null],
      unconfirmed: [],
      version: 3,
    });
  });

  test('a heartbeat triggers the `detach` callback only for the groups that changed', () => {
    const change = { since: 3, version: 6, led: [{ group: 'b', term: 2 }, ...led('c')], unled: ['a'] };
    expect(apply(confirmedCopy(), change)).toEqual({
      counts: true,
      left: ['a', 'b', 'c'],
      terms: [null, 2, 1],
      unconfirmed: ['b', 'c'],
      version: 6,
    });
    expect(apply(confirmedCopy(), { since: 3, version: 4, led: led('c') }).left).toEqual(['c']);
  });

  test('a group stays tracked if one heartbeat both removes and adds it', () => {
    const change = { since: 3, version: 5, led: [{ group: 'a', term: 2 }], unled: ['a'] };
    expect(apply(confirmedCopy(), change)).toMatchObject({
      counts: true,
      terms: [2, 1, null],
      unconfirmed: ['a'],
    });
  });

  test('the follower accepts an update that repeats earlier changes', () => {
    expect(apply(confirmedCopy(), { since: 2, version: 4, led: led('b', 'c') })).toMatchObject({
      counts: true,
      left: ['c'],
      version: 4,
    });
  });

  test('an update is ignored if the previous update is missing', () => {
    expect(apply(confirmedCopy(), { since: 4, version: 5, led: led('c') })).toMatchObject({
      counts: false,
      left: [],
      terms: [1, 1, null],
      version: 3,
    });
  });

  test('the follower ignores outdated updates', () => {
    for (const since of [0, 1])
      expect(apply(confirmedCopy(), { since, version: 2, led: led('c'), unled: ['a'] })).toMatchObject({
        counts: false,
        left: [],
        terms: [1, 1, null],
        version: 3,
      });
  });

  test('a full list from the host updates only the groups that changed', () => {
    expect(apply(confirmedCopy(), { since: 0, version: 9, led: led('b', 'c') })).toEqual({
      counts: true,
      left: ['a', 'c'],
      terms: [null, 1, 1],
      unconfirmed: ['c'],
      version: 9,
    });
  });

  test('the follower forgets those groups when the host restarts', () => {
    for (const version of [2, 3, 4])
      expect(apply(confirmedCopy(), { process: 2, since: 0, version, led: led('b') })).toEqual({
        counts: true,
        left: ['a', 'b', 'b'],
        terms: [null, 1, null],
        unconfirmed: ['b'],
        version,
      });
    expect(apply(confirmedCopy(), { process: 2, since: 3, version: 3 })).toMatchObject({
      counts: false,
      left: ['a', 'b'],
      terms: [null, null, null],
      version: 0,
    });
  });

  test("the follower's list ends up matching the host's, even if heartbeats are lost, duplicated or reordered", async () => {
    // Two of these names fill a message, so the list is sent in several parts.
    const names = ['a', 'b', 'c', 'd', 'e'].map((name) => name.repeat(100_000));
    const change = fc.record({
      name: fc.constantFrom(...names),
      carry: fc.constantFrom('lose', 'now', 'late'),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 40 }), (changes) => {
        const follower = new RemoteFollower(A);
        const host = new RemoteLeader(A);
        const terms = new Map<string, number>();
        const late: Beats[] = [];
        let version = 0;
        const expectSame = (): void => {
          for (const name of names) expect(host.termOf(name)).toBe(terms.get(name) ?? null);
        };
        const deliver = (sent: Beats): void => {
          if (host.applyChanges(sent, (group) => group) && sent.version === version) expectSame();
          const reply = { process: 1, sentAt: sent.sentAt, version: host.version, refused: [] };
          follower.onReply(reply, sent.version, 0);
        };
        let sentAt = 0;
        const next = (): Beats =>
          beats({ sentAt: sentAt++, ...follower.changes(version, (name) => terms.get(name) ?? null) });
        for (const { name, carry } of changes) {
          version++;
          if (!terms.delete(name)) terms.set(name, version);
          follower.changed(name, version);
          const sent = next();
          if (carry === 'now') for (const each of [sent, ...late.splice(0), sent]) deliver(each);
          if (carry === 'late') late.push(sent);
        }
        for (let pieces = 0; pieces < names.length; pieces++) deliver(next());
        expectSame();
      }),
      { seed: SEED },
    );
  });
});
