import { RaftError, type RaftErrorCode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { B, C } from '../../../support/core/cluster.ts';
import { ABC, RegistryFixture } from '../../../support/core/registry.ts';

/** Returns a leader that has just committed, and whose last `failures` messages to C were `UNREACHABLE`. */
function leader(failures = 10, members = ABC) {
  const fixture = new RegistryFixture({ members });
  fixture.lead();
  for (const ip of fixture.others) fixture.ack(ip, fixture.last);
  const { core } = fixture.node;
  const [request] = fixture.requests('beat');
  if (request === undefined) throw new Error('the leader sent no heartbeat');
  const fail = (ip: string, times = 1, code: RaftErrorCode = 'UNREACHABLE'): void => {
    for (let count = 0; count < times; count++)
      fixture.input(() => core.requestFailed(ip, request, new RaftError(code, ''), fixture.cluster.now));
  };
  /** Writes a key, and returns the followers that get it at once. */
  const write = (): readonly string[] => {
    fixture.clearSent();
    fixture.write({ key: 'key', value: '1' });
    return fixture.others.filter((ip) => fixture.requests('beat', ip).length > 0);
  };
  fail(C, failures);
  return { fixture, fail, write, tenthMs: core.timing.heartbeatMs / 10 };
}

describe("an unreachable follower's batches", () => {
  test.each([10, 11])('wait for the next heartbeat after %i failures', (failures) => {
    const { fixture, write, tenthMs } = leader(failures);
    expect(write()).toEqual([B]);
    fixture.ack(B, fixture.last);
    expect(fixture.requests('beat', C)).toEqual([]);
    expect(fixture.node.core.nextDeadline()).toBe(fixture.cluster.now + tenthMs);
    fixture.cluster.run(tenthMs);
    expect(fixture.sentTo(C).batches).toHaveLength(1);
  });

  test('do not wait after nine failures', () => {
    expect(leader(9).write()).toEqual([B, C]);
  });

  test.each(['a reply', 'TIMEOUT', 'REJOINING'] as const)('do not wait if %s ended the failures', (end) => {
    const { fixture, fail, write } = leader();
    if (end === 'a reply') fixture.ack(C);
    else fail(C, 1, end);
    fail(C, 9);
    expect(write()).toEqual([B, C]);
  });

  test('do not wait for a heartbeat that is more than a tenth of its interval away', () => {
    const { fixture, write, tenthMs } = leader();
    fixture.cluster.run(10 * tenthMs - 1);
    expect(write()).toEqual([B, C]);
  });

  test.each(['UNREACHABLE', 'TIMEOUT'] as const)('do not wait if the other voter fails with %s', (code) => {
    const { fail, write } = leader();
    fail(B, 1, code);
    expect(write()).toEqual([B, C]);
  });

  test("do not wait if the other voter's replies do not count", () => {
    const { fixture, write } = leader();
    fixture.node.core.registry?.answered(B, undefined, true);
    expect(write()).toEqual([B, C]);
  });

  test.each([
    [['d:1'], [B, C, 'd:1']],
    [
      ['d:1', 'e:1'],
      ['d:1', 'e:1'],
    ],
  ])('wait only if a quorum remains when two voters are down beside %j', (more, recipients) => {
    const { fail, write } = leader(10, [...ABC, ...more]);
    fail(B, 10);
    expect(write()).toEqual(recipients);
  });
});
