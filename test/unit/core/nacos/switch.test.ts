import type { NacosDatum, NacosDatums } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { B, IN_USE } from '../../../support/core/cluster.ts';
import { leaderOf, startNode } from '../../../support/core/helpers.ts';

const PREFIX = 'com.alibaba.nacos.naming.domains.';
const SWITCHES = 'meta.00-00---000-NACOS_SWITCH_DOMAIN-000---00-00';
const SERVICE = 'meta.public##G@@a';

const service: NacosDatum = { key: PREFIX + SERVICE, value: { name: 'G@@a' }, timestamp: 1 };
const switches = (sendBeatOnly: unknown, timestamp = 1): NacosDatum => ({
  key: PREFIX + SWITCHES,
  value: { name: 'switches', sendBeatOnly },
  timestamp,
});

/** Starts a follower of B with the datums from its store. */
function follower(...stored: readonly NacosDatum[]) {
  const { core } = startNode({ rules: 'nacos', nacosDatums: stored }, { ...IN_USE, term: 5, voteFor: B });
  const datums = core.nacosDatums as NacosDatums;
  const heartbeat = (...keys: readonly string[]): readonly string[] => {
    core.receivedBeat({ peer: leaderOf(B, 5), datums: keys.map((key) => ({ key, timestamp: 1 })) }, 1);
    return datums.keys();
  };
  return { datums, heartbeat };
}

describe("Nacos's replicated sendBeatOnly switch", () => {
  test.each([true, 'true', 1])('set to %j before a restart, makes a node ignore an empty key list', (on) => {
    expect(follower(service, switches(on)).heartbeat()).toHaveLength(2);
  });

  test.each([false, 'false', 0, 10, 21, undefined])(
    'set to %j, lets an empty key list delete the data',
    (off) => {
      expect(follower(service, switches(off)).heartbeat()).toEqual([]);
    },
  );

  test('applies from the commit that turns it on until the commit that turns it off', () => {
    const { datums, heartbeat } = follower(service);
    heartbeat(SERVICE);
    datums.receivedCommit({ datum: switches(true), source: leaderOf(B, 5) }, 1);
    expect(heartbeat()).toHaveLength(2);
    datums.receivedCommit({ datum: switches(false, 2), source: leaderOf(B, 5) }, 1);
    expect(heartbeat()).toEqual([]);
  });

  test('does not affect a heartbeat that lists keys', () => {
    expect(follower(service, switches(true)).heartbeat(SWITCHES)).toEqual([PREFIX + SWITCHES]);
  });

  test("changes neither this node's own heartbeats nor its sendBeatOnly property", () => {
    const { datums } = follower(service, switches(true));
    expect(datums.beatKeys().map(({ key }) => key)).toEqual([SERVICE, SWITCHES]);
    expect(datums.sendBeatOnly).toBe(false);
  });

  test('is not read from a service with a field of that name', () => {
    expect(follower({ ...service, value: { sendBeatOnly: true } }).heartbeat()).toEqual([]);
  });
});
