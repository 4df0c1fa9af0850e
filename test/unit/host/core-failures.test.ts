import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { RaftCore } from '../../../src/core/core.js';
import { resolveTiming } from '../../../src/core/timing.js';
import type { RaftGroup } from '../../../src/host/group.js';
import { GroupDriver } from '../../../src/host/group-driver.js';
import { CoalescedHeartbeats } from '../../../src/host/heartbeats/coalesced-heartbeats.js';
import { RemoteLeader } from '../../../src/host/heartbeats/remote-leader.js';
import type { HostDriver } from '../../../src/host/host-driver.js';
import { Outbox } from '../../../src/host/outbox.js';
import type { RpcClient } from '../../../src/runtime/rpc-client.js';
import { forbidUnhandledRejections, settle } from '../../support/promises.js';

forbidUnhandledRejections();

/** Returns a standalone group driver with a stub host. */
function driverOf(core: object, driver: object = {}): GroupDriver {
  const group = { name: 'g' } as unknown as RaftGroup;
  return new GroupDriver(
    core as RaftCore,
    { now: () => 1, changed: () => {}, ...driver } as unknown as HostDriver,
    group,
  );
}

/** A stub RPC client that records requests and lets the test settle them. */
function stubRpcClient() {
  const sent: { to: string; request: RaftRequest; answered: (raw: unknown) => void }[] = [];
  const begin = (
    [to = '']: readonly string[],
    request: RaftRequest,
    answered: (raw: unknown) => void,
  ): void => {
    sent.push({ to, request, answered });
  };
  return { sent, requests: { begin } as unknown as RpcClient };
}

describe('a core that rejects a coalesced heartbeat', () => {
  const failures: RaftError[] = [];
  const driver = {
    options: { random: Math.random },
    now: () => 1,
    fail: (error: RaftError) => failures.push(error),
  };
  const heartbeats = new CoalescedHeartbeats(driver as unknown as HostDriver, ['b:1']);

  test('stops the host with an internal error instead of throwing', () => {
    const core = {
      peers: { self: { state: 'LEADER' } },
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

  test('receives no further input once its group has stopped', async () => {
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

describe('requests in an outbox', () => {
  test('are sent together at the end of the event loop turn, unless the host has stopped', async () => {
    const { sent, requests } = stubRpcClient();
    const driver = {
      options: { timing: resolveTiming() },
      requests,
      isRunning: true,
      now: () => 1,
      onReplies: () => {},
    };
    const outbox = new Outbox('b:1', driver as unknown as HostDriver);
    for (const id of [1, 2]) outbox.put(driverOf({}), { type: 'peer', id });
    await settle();
    expect(sent.map(({ request }) => request.type === 'groups' && request.requests.length)).toEqual([2]);
    outbox.put(driverOf({}), { type: 'peer' });
    driver.isRunning = false;
    await settle();
    expect(sent).toHaveLength(1);
  });
});
