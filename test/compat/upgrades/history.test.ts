// Leadership passes from this version to an older release, and back. Releases before 0.4.0 keep no history.
import * as current from 'raftbeat/replicas';
import * as currentSchedule from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { isAtLeast, Previous, releasesSince } from '../../support/previous-release.js';
import { attemptsOn, wallMs } from '../../support/schedules/schedule-cluster.js';
import { World } from '../../support/virtual/time.js';

const ERROR = 'the mailbox of a customer is full';

test.each(releasesSince('0.3.0'))(
  'with %s, no run repeats, the history survives, and only a release with history shows the error',
  async (version) => {
    const hasHistory = isAtLeast(version, '0.4.0');
    using previous = new Previous(version);
    const old = {
      ...(await previous.import<typeof current>('./replicas')),
      ...(await previous.import<typeof currentSchedule>('./schedule')),
    };
    const world = new World();
    const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
    const starts: string[] = [];
    const runTo = (seconds: number) => world.advance(seconds * 1_000 - world.now);
    function launch({ Replica, schedule }: typeof old, label: string, options = {}) {
      const clock = world.host();
      const raft = new Replica({ record: lease, label, clock, leaderTimeoutMs: 1_000 });
      raft.on('warning', () => {}).on('error', ({ code }) => expect(code).toBe('JOB_FAILED'));
      void raft.start();
      void schedule(raft, { name: 'report', cron: '*/10 * * * * *', record, ...options }, (context) => {
        const run = `${(context.scheduledAt.getTime() - wallMs(0)) / 1_000}#${context.attempt}`;
        starts.push(`${run} on ${label}`);
        if (run === '10#1') throw new Error(ERROR);
      });
      return raft;
    }

    const first = launch({ ...current, ...currentSchedule }, 'new', { retryDelaysMs: [9_000] });
    await runTo(5);
    const older = launch(old, 'old');
    await runTo(12);
    expect(JSON.stringify(older.metrics()).includes(ERROR)).toBe(hasHistory);
    await world.settle(first.stop(), 5_000);
    await runTo(22);
    expect(JSON.stringify(older.metrics())).not.toContain(ERROR);
    const last = launch({ ...current, ...currentSchedule }, 'newer');
    await runTo(25);
    await world.settle(older.stop(), 5_000);
    await runTo(35);

    expect(starts).toEqual(['10#1 on new', '10#2 on old', '20#1 on old', '30#1 on newer']);
    expect(attemptsOn(last)).toMatchObject([
      { scheduledAtMs: wallMs(10), result: 'failed', instance: 'new', error: ERROR },
      ...(hasHistory ? [10, 20] : []).map((seconds) => ({
        scheduledAtMs: wallMs(seconds),
        result: 'succeeded',
        instance: 'old',
      })),
      { scheduledAtMs: wallMs(30), result: 'succeeded', instance: 'newer' },
    ]);
    await world.settle(last.stop(), 5_000);
  },
);
