import { expect, test } from 'vitest';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { gate } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { elected } from '../../support/schedules/service.ts';

test.each(kindsOr('replicas'))(
  'on %s, a follower warns every minute until its former job ends',
  async (kind) => {
    const service = await elected(kind);
    const { leader } = service;
    const job = gate();
    giveJobs(service.followers.map(({ raft }) => raft));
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
