import { controlSchedule } from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { elected, KINDS } from '../../support/schedules/service.ts';

const badOption = (text: string) =>
  expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(text) });

test.each(KINDS)(
  'on %s, controlSchedule says that the instance has stopped, until it starts again',
  async (kind) => {
    const service = (await elected(kind)).add();
    const { leader } = service;
    await service.finish(leader.process.stop());
    await service.runTo(6);
    expect(() => leader.control).toThrow(badOption('this instance has stopped'));
    await service.finish(leader.process.start());
    await service.runTo(8);
    expect(() => leader.control).toThrow(badOption('expected the name of a schedule'));
  },
);

test('before the first start, controlSchedule blames the name', () => {
  const [peer] = new ScheduleCluster().peers;
  expect(() => controlSchedule(peer!.node, 'report')).toThrow(badOption('expected the name of a schedule'));
});
