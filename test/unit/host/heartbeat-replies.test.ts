import { describe, expect, test } from 'vitest';
import { RemoteFollower } from '../../../src/host/heartbeats/remote-follower.ts';
import { A, L } from '../../support/constants.ts';

describe('when a follower host replies to a heartbeat', () => {
  const answer = (fields: { process?: number; sentAt?: number; version?: number }) => ({
    process: 1,
    sentAt: 10,
    version: 5,
    refused: [],
    ...fields,
  });

  /**
   * Returns a follower that has acknowledged a heartbeat. The heartbeat was sent at time 10, with version 5
   * of the group list.
   */
  function acknowledged(): RemoteFollower {
    const host = new RemoteFollower(A);
    expect(host.onReply(answer({}), 5, 20)).toBe(true);
    host.record(10, 20, 1);
    return host;
  }

  test('a reply that is out of order or has the wrong version is not an acknowledgement', () => {
    expect(acknowledged().onReply(answer({ sentAt: 11 }), 5, 21)).toBe(true);
    expect(acknowledged().onReply(answer({ sentAt: 10 }), 5, 21)).toBe(true);
    expect(acknowledged().onReply(answer({ sentAt: 11, version: 4 }), 5, 21)).toBe(false);
    expect(acknowledged().onReply(answer({ sentAt: 9 }), 5, 21)).toBe(false);
  });

  test("the leader records the follower's group list version, unless the reply is out of order", () => {
    const host = acknowledged();
    host.onReply(answer({ sentAt: 11, version: 3 }), 5, 21);
    expect(host.version).toBe(3);
    host.onReply(answer({ sentAt: 9, version: 4 }), 4, 22);
    expect(host.version).toBe(3);
  });

  test('an out-of-order reply from a restarted follower still updates the group list version that the leader tracks', () => {
    const host = acknowledged();
    expect(host.onReply(answer({ process: 2, sentAt: 9, version: 0 }), 5, 21)).toBe(false);
    expect(host.version).toBe(0);
    expect(acknowledged().onReply(answer({ process: 2, sentAt: 9 }), 5, 22)).toBe(false);
  });

  test('the leader tracks how long the follower has been responsive', () => {
    const host = acknowledged();
    expect(host.upSince).toBe(20);
    host.onReply(answer({ sentAt: 30 }), 5, 31);
    expect(host.upSince).toBe(20);
    host.onFailure();
    expect(host.upSince).toBe(Number.POSITIVE_INFINITY);
    host.onReply(answer({ sentAt: 40 }), 5, 41);
    expect(host.upSince).toBe(41);
  });

  test('isStable() returns true after two election timeouts of uninterrupted replies', () => {
    const host = acknowledged();
    expect(host.isStable(20 + 2 * L, L)).toBe(false);
    host.record(30, 21 + L, 2);
    expect(host.isStable(19 + 2 * L, L)).toBe(false);
    expect(host.isStable(20 + 2 * L, L)).toBe(true);
    expect(host.isStable(21 + 2 * L, L)).toBe(false);
    host.record(40, 21 + 2 * L, 3);
    expect(host.isStable(22 + 2 * L, L)).toBe(true);
    host.onFailure();
    expect(host.isStable(22 + 2 * L, L)).toBe(false);
  });

  test("each group receives a copy of the reply with the group's own term", () => {
    expect(acknowledged().replyFor(7, 'g0')).toMatchObject({
      ip: A,
      term: 7,
      requestTerm: 7,
      sentAt: 10,
      state: 'FOLLOWER',
    });
  });
});
