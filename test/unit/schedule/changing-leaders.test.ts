import { describe, expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { EVERY_MINUTE, elected } from '../../support/schedules/service.ts';
import { LOSE } from '../../support/virtual/network.ts';

test('a run is reported as overdue if each leader loses its lease when it claims the run', async () => {
  const service = (await elected('nodes')).add();
  await service.runTo(8);
  service.network.treatType('beat', (_from, _to, beat) =>
    JSON.stringify(beat).includes('running') ? LOSE : null,
  );
  await service.runTo(35);
  expect(service.ticks).toEqual([]);
  expect(service.messages('SCHEDULE_OVERDUE')).toContainEqual(
    expect.stringContaining('the leader keeps changing'),
  );
});

describe.each(kindsOr('groups'))('on %s,', (kind) => {
  test('a run is reported as overdue if each leader resigns before it can start the run', async () => {
    const service = (await elected(kind, { usesRecord: true })).add();
    await service.runTo(8);
    for (const instance of service.instances) {
      instance.replyMs = () => 200;
      void instance.raft.whileLeader(() => instance.raft.resign().catch(() => {}));
    }
    service.network.treat(() => ({ does: 'carry', replyMs: 40 }));
    await service.runTo(45);
    expect(service.ticks).toEqual([]);
    expect(service.messages('SCHEDULE_OVERDUE')).toContainEqual(
      expect.stringContaining('the leader keeps changing'),
    );
  });

  test('the third interruption of a run names stop({ crashed: true })', async () => {
    const service = await elected(kind);
    const add = (instances = service.instances) =>
      service.add(
        { ...EVERY_MINUTE, runLeaseMs: 0 },
        ({ signal }, instance) => instance.work(100 * L, signal),
        instances,
      );
    add();
    for (let stops = 0; stops < 4; stops++) {
      await service.world.until(() => service.starts.length > stops, 60 * L);
      await service.world.advance(2 * L);
      const { leader } = service;
      await service.stop(leader);
      add([service.launch(leader.ip)]);
    }
    const namesRemedy = service
      .messages('SCHEDULE_INTERRUPTED')
      .map((text) => text.includes('stop({ crashed: true })'));
    expect(namesRemedy).toEqual([false, false, true, true]);
  });
});

test('a run that is still overdue under the next leader is reported again', async () => {
  const service = await elected('nodes', { usesRecord: true });
  giveJobs(service.instances.map(({ raft }) => raft));
  const [watcher, next] = service.followers;
  void watcher.add();
  await service.runTo(18);
  expect(service.messages('SCHEDULE_OVERDUE')).toHaveLength(1);
  await service.finish<unknown>(service.leader.raft.resign(next.ip));
  await service.runTo(25);
  expect(service.messages('SCHEDULE_OVERDUE')).toHaveLength(2);
});
