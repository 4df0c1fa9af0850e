import type { JobsReport } from 'raftbeat/dashboard';
import { expect, test } from 'vitest';
import { describeList, describeSchedule } from '../../../src/cli/schedules/format.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { elected, type Instance } from '../../support/schedules/service.ts';

const reportOn = ({ raft }: Instance, errors = true) =>
  raft.internalOperations.handle({ type: 'schedules' }, { name: 'a test', errors }) as Promise<JobsReport>;
const unreadableOn = async (instance: Instance, errors = true) =>
  (await reportOn(instance, errors)).schedules[0]?.unreadable;

test.each(['replicas', 'groups'] as const)(
  '%s say that the record cannot be read, until it can',
  async (kind) => {
    const service = (await elected(kind)).add();
    await service.runTo(6.5);
    service.isRecordDown = true;
    await service.runTo(8);
    for (const instance of service.instances) {
      expect(await unreadableOn(instance)).toEqual({
        wasRead: true,
        reason: expect.stringContaining('ECONNREFUSED'),
      });
      expect(await unreadableOn(instance, false)).toEqual({ wasRead: true });
    }
    service.isRecordDown = false;
    await service.runTo(9.5);
    for (const instance of service.instances) expect(await unreadableOn(instance)).toBeUndefined();
  },
);

test('the CLI claims nothing about a state that was never read', async () => {
  const service = await elected('replicas');
  service.isRecordDown = true;
  const [follower] = service.add().followers;
  expect(await unreadableOn(follower)).toEqual({
    wasRead: false,
    reason: 'the record has not responded yet',
  });
  await service.runTo(6);
  const report = await reportOn(follower);
  expect(describeList(report)).toMatch(/^report( +unknown){4}$/m);
  expect(describeSchedule(report)).toMatch(/\nThe state of "report" cannot be read on .*ECONNREFUSED$/);
  expect(service.messages('SCHEDULE_STATE_FAILED')[0]).toContain('cannot start a run until');
});

test('a follower says that a state is damaged', async () => {
  const service = (await elected('replicas')).add();
  await service.runTo(6);
  service.record.value = service.record.value!.replace('cursorMs', 'damaged');
  await service.runTo(8);
  expect((await unreadableOn(service.followers[0]))?.reason).toContain('the stored state is invalid');
});

test('a node cannot read the registry without a leader', async () => {
  const service = (await elected('nodes')).add();
  await service.runTo(6);
  const [survivor, other] = service.followers;
  expect(await unreadableOn(survivor)).toBeUndefined();
  for (const instance of [service.leader, other]) service.kill(instance);
  await service.runTo(9);
  expect(await unreadableOn(survivor)).toEqual({ wasRead: true, reason: 'there is no leader' });
});

test('a follower says that the leader may lack the schedule, until the leader registers it', async () => {
  const service = await elected('nodes');
  giveJobs(service.instances.map(({ raft }) => raft));
  const [follower] = service.followers;
  await service.add({}, undefined, [follower]).runTo(6);
  expect((await unreadableOn(follower))?.reason).toContain('may lack the schedule');
  await service.add({}, undefined, [service.leader]).runTo(8);
  expect(await unreadableOn(follower)).toBeUndefined();
});
