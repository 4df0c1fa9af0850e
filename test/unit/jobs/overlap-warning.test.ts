import { expect, test } from 'vitest';
import { gate } from '../../support/promises.js';
import { kindsOr } from '../../support/schedules/kinds.js';
import { elected } from '../../support/schedules/service.js';

test.each(kindsOr('replicas'))(
  'on %s, a follower warns every minute until its former job ends',
  async (kind) => {
    const service = await elected(kind);
    const { leader } = service;
    const job = gate();
    void leader.raft.whileLeader(() => job.shut);
    await service.runTo(6);
    leader.clock.stall();
    await service.runTo(9);
    leader.clock.resume();
    await service.runTo(72);
    job.open();
    await service.runTo(133);
    expect(service.messages('JOB_NOT_RUNNING')).toEqual(
      Array(2).fill(expect.stringContaining('on two instances')),
    );
  },
);
