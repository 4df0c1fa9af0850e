import { expect, test } from 'vitest';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { fail, untilAborted } from '../../support/schedules/schedule-cluster.ts';
import { elected } from '../../support/schedules/service.ts';

test.each(kindsOr('replicas'))('on %s, a handover does not advance retryDelaysMs', async (kind) => {
  const service = await elected(kind);
  service.add({ cron: '30 * * * * *', retryDelaysMs: [3_000, 8_000], runLeaseMs: 0 }, (context) =>
    context.attempt === 1 ? untilAborted(context) : fail(),
  );
  await service.runTo(11);
  await service.stop(service.leader);
  await service.runTo(35);

  const [, ...failures] = service.starts.map(({ at }) => at);
  expect(failures.map((at) => Math.round((at - failures[0]!) / 1_000))).toEqual([0, 3, 11]);
});
