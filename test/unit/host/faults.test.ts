import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { RaftCore } from '../../../src/core/core.js';
import { resolveTiming } from '../../../src/core/timing.js';
import type { RaftGroup } from '../../../src/host/group.js';
import { GroupReplica } from '../../../src/host/group-replica.js';
import { CoalescedHeartbeats } from '../../../src/host/heartbeats/coalesced-heartbeats.js';
import { RemoteLeader } from '../../../src/host/heartbeats/remote-leader.js';
import type { HostDriver } from '../../../src/host/host-driver.js';
import { Outbox } from '../../../src/host/outbox.js';
import type { RpcClient } from '../../../src/runtime/rpc-client.js';
import { forbidUnhandledRejections, settle } from '../node/virtual.js';

forbidUnhandledRejections();

/** A replica of its own, whose host does nothing but what a test gives it. */
function replicaOf(core: object, driver: object = {}): GroupReplica {
  const group = { name: 'g' } as unknown as RaftGroup;
  return new GroupReplica(
    core as RaftCore,
    { now: () => 1, changed: () => {}, ...driver } as unknown as HostDriver,
    group,
  );
}

/** Requests that note who is asked what, and end as a test says. */
function noted() {
  const begun: { to: string; request: RaftRequest; answered: (raw: unknown) => void }[] = [];
  const begin = (
    [to = '']: readonly string[],
    request: RaftRequest,
    answered: (raw: unknown) => void,
  ): void => {
    begun.push({ to, request, answered });
  };
  return { begun, requests: { begin } as unknown as RpcClient };
}

describe('a core that refuses an input that it accepted before', () => {
  const failures: RaftError[] = [];
  const driver = {
    options: { random: Math.random },
    now: () => 1,
    fail: (error: RaftError) => failures.push(error),
  };
  const heartbeats = new CoalescedHeartbeats(driver as unknown as HostDriver, ['b:1']);

  test('is a bug, which ends its host and is thrown at nobody', () => {
    const core = {
      peers: { self: { state: 'LEADER' } },
      receivedBeat: () => {
        throw new RaftError('OUT_OF_DATE', 'never');
      },
      isLeader: () => true,
    };
    const replica = replicaOf(core, { heartbeats });
    replica.follows = new RemoteLeader('b:1');
    replica.follows.sequence = 1;
    expect(() => replica.isLeader()).not.toThrow();
    expect(failures).toMatchObject([{ code: 'INTERNAL', cause: { code: 'OUT_OF_DATE' } }]);
  });

  test('is given no further input: its host is closed by then', async () => {
    const host: { replica: GroupReplica | null } = { replica: null };
    let inputs = 0;
    host.replica = replicaOf({ takeOutputs: () => [] }, { heartbeats: { sync: () => host.replica?.stop() } });
    await expect(host.replica.submit(() => inputs++)).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    expect(inputs).toBe(0);
  });
});

describe('what waits to be sent', () => {
  test('goes out together at the end of its turn, and not at all when the host has stopped', async () => {
    const { begun, requests } = noted();
    const driver = {
      options: { timing: resolveTiming() },
      requests,
      isRunning: true,
      now: () => 1,
      onReplies: () => {},
    };
    const outbox = new Outbox('b:1', driver as unknown as HostDriver);
    for (const id of [1, 2]) outbox.put(replicaOf({}), { type: 'peer', id });
    await settle();
    expect(begun.map(({ request }) => request.type === 'groups' && request.requests.length)).toEqual([2]);
    outbox.put(replicaOf({}), { type: 'peer' });
    driver.isRunning = false;
    await settle();
    expect(begun).toHaveLength(1);
  });
});
