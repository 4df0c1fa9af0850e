import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { RaftCore } from '../../../src/core/core.ts';
import { type GroupCallbacks, GroupDriver } from '../../../src/host/group-driver.ts';
import { CoalescedHeartbeats } from '../../../src/host/heartbeats/coalesced-heartbeats.ts';
import { RemoteLeader } from '../../../src/host/heartbeats/remote-leader.ts';
import type { HostDriver } from '../../../src/host/host-driver.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';

forbidUnhandledRejections();

/** Returns a standalone group driver with a stub host. */
function driverOf(core: object, driver: object = {}): GroupDriver {
  const group = { name: 'g' } as unknown as GroupCallbacks;
  return new GroupDriver(
    core as RaftCore,
    { now: () => 1, changed: () => {}, ...driver } as unknown as HostDriver,
    group,
  );
}

describe('when a host delivers a deferred heartbeat to a group', () => {
  const failures: RaftError[] = [];
  const driver = {
    options: { random: Math.random },
    now: () => 1,
    fail: (error: RaftError) => failures.push(error),
  };
  const heartbeats = new CoalescedHeartbeats(driver as unknown as HostDriver, ['b:1']);

  test('an exception in the Raft core stops the host with an INTERNAL error', () => {
    const core = {
      peers: { self: { state: 'LEADER' }, isProtocolLeader: true },
      receivedBeat: () => {
        throw new RaftError('OUT_OF_DATE', 'never');
      },
      isLeader: () => true,
    };
    const groupDriver = driverOf(core, { heartbeats });
    groupDriver.follows = new RemoteLeader('b:1');
    groupDriver.follows.sequence = 1;
    expect(() => groupDriver.isLeader()).not.toThrow();
    expect(failures).toMatchObject([{ code: 'INTERNAL', cause: { code: 'OUT_OF_DATE' } }]);
  });

  test('and the heartbeat stops that group, the submit() call that caused the delivery fails with NOT_RUNNING', async () => {
    const host: { groupDriver: GroupDriver | null } = { groupDriver: null };
    let inputs = 0;
    host.groupDriver = driverOf(
      { takeOutputs: () => [] },
      { heartbeats: { sync: () => host.groupDriver?.stop() } },
    );
    await expect(host.groupDriver.submit(() => inputs++)).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    expect(inputs).toBe(0);
  });
});
