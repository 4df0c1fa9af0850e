// What the page's poll finds out about the members, and what that costs.
import { dashboard, type JobsReport } from 'raftbeat/dashboard';
import { describe, expect, test } from 'vitest';
import { elected, type Instance, type Service } from '../../support/schedules/service.ts';
import { LOSE } from '../../support/virtual/network.ts';

async function fetchReport(raft: Parameters<typeof dashboard>[0], query = 'json&page'): Promise<JobsReport> {
  const response = await dashboard(raft, { authorize: () => true }).fetch(
    new Request(`http://app/?${query}`),
  );
  return (await response.json()) as JobsReport;
}

const requestsOf = ({ network }: Service) => network.sent.filter(({ request }) => request.type === 'state');

describe.each([
  ['node', 'nodes', ({ raft }: Instance) => raft],
  ['group', 'groups', ({ raft }: Instance) => raft],
  ['host', 'groups', ({ process }: Instance) => process],
] as const)('the page of a %s', (_, kind, targetOf) => {
  const membersOn = async (service: Service, instance: Instance) =>
    (await service.finish(fetchReport(targetOf(instance)))).members;

  test('learns of a dead member, on the leader and on a follower', async () => {
    const service = await elected(kind);
    const [follower, victim] = service.followers;
    expect(await membersOn(service, follower)).toEqual({ missing: [], nonVoting: [], failuresTolerated: 1 });
    service.kill(victim);
    await service.runTo(9);
    for (const instance of service.instances)
      expect(await membersOn(service, instance)).toEqual({
        missing: [victim.ip],
        nonVoting: [],
        failuresTolerated: 0,
      });
  });

  test('does not keep an earlier answer if the leader is silent, and leaves the metrics alone', async () => {
    const service = await elected(kind);
    const [follower] = service.followers;
    const { sent, health } = follower.process.metrics();
    await membersOn(service, follower);
    service.network.treatType('state', () => LOSE);
    await service.runTo(7);
    expect(await membersOn(service, follower)).toMatchObject({
      failuresTolerated: null,
      unknownReason: expect.stringContaining(`the request to ${service.leader.ip} failed`),
    });
    expect(follower.process.metrics()).toMatchObject({ health });
    expect(follower.process.metrics().sent).toEqual(sent);
  });

  test('shares one request among its viewers, and nothing else asks the leader', async () => {
    const service = await elected(kind);
    const [follower] = service.followers;
    const before = requestsOf(service).length;
    await fetchReport(targetOf(follower), 'json');
    await membersOn(service, service.leader);
    expect(requestsOf(service)).toHaveLength(before);
    await service.finish(Promise.all([1, 2, 3].map(() => fetchReport(targetOf(follower)))));
    await membersOn(service, follower);
    await service.runTo(15);
    expect(requestsOf(service).slice(before)).toMatchObject([{ from: follower.ip, to: service.leader.ip }]);
  });

  test('without a leader, asks its suspects again, and blames only those that stay silent', async () => {
    const service = await elected(kind);
    const { leader, followers } = service;
    const [follower, other] = followers;
    service.network.treatType('vote', () => LOSE);
    service.kill(leader);
    const heal = service.network.isolate(other.ip);
    await service.runTo(12);
    expect(await membersOn(service, follower)).toMatchObject({ missing: [leader.ip, other.ip].sort() });
    await service.runTo(16);
    heal();
    expect(follower.process.metrics().health.missing).toContain(other.ip);
    expect(await membersOn(service, follower)).toEqual({
      missing: [leader.ip],
      nonVoting: [],
      failuresTolerated: null,
    });
  });

  test('does not take the report of a leader that is handing over for the truth', async () => {
    const service = await elected(kind);
    const { leader, followers } = service;
    void leader.raft.whileLeader(() => new Promise(() => {}));
    await service.runTo(6);
    leader.raft.resign().catch(() => {});
    expect((await membersOn(service, followers[0]))?.failuresTolerated).not.toBe(0);
  });
});

test('a replica has no members', async () => {
  const service = await elected('replicas');
  expect(await fetchReport(service.followers[0].raft)).not.toHaveProperty('members');
});
