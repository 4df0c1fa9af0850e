import { Replica, type SharedRecord } from 'raftbeat/replicas';
import { recordContract } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { nowMs } from '../../bench/failover/watch.ts';
import { cleanups } from '../../support/cleanups.ts';
import { L } from '../../support/constants.ts';
import { expectToPass } from '../../support/expect-to-pass.ts';
import { HANDOVER_MS } from '../../support/jobs/clusters.ts';
import { jobSuite } from '../../support/jobs/suite.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { withoutVirtualTime } from '../../support/promises.ts';
import { Operations } from '../../support/schedules/operations.ts';
import { World } from '../../support/virtual/time.ts';
import { expectFailover, Fleet } from '../replicas/fleet.ts';
import { checkUnderFaults } from '../schedules/faults.ts';
import { createReleasedLease } from './create.ts';
import { connect, type Records } from './open.ts';

/**
 * A database or Kubernetes API server that stores the replicas' lease. It need not be running until the tests
 * start.
 */
export interface RecordServer {
  url(): string;
  /** Deletes the named row, document or Kubernetes Lease, as an operator would. */
  remove(name: string): Promise<unknown>;
  /** Converts any string to a name that this server accepts for a row, document or Kubernetes Lease. */
  toName?(name: string): string;
}

/** Connects to the database or Kubernetes API server at `url` for the duration of the test. */
export function connected(url: string): Records {
  const records = connect(url);
  cleanups.push(() => records.close());
  return records;
}

/** Creates a replica in this process, which is stopped when the test ends. */
export function newReplica(record: SharedRecord, leaderTimeoutMs = 2_500) {
  const warnings: string[] = [];
  const label = `replica-${crypto.randomUUID()}`;
  const replica = new Replica({ record, leaderTimeoutMs, label, clock: runningClock() });
  replica.on('warning', ({ code, message }) => warnings.push(`${code}: ${message}`));
  cleanups.push(() => replica.stop());
  return Object.assign(replica, { warnings });
}

/**
 * Opens a `SharedRecord` with a new name. Virtual time stands still while a `read()` or `swap()` is in
 * progress.
 */
function onVirtualTime(records: Records): SharedRecord {
  const record = records.open(crypto.randomUUID());
  return {
    read: ({ signal }) => withoutVirtualTime(record.read({ signal })),
    swap: (expected, next, { signal }) => withoutVirtualTime(record.swap(expected, next, { signal })),
  };
}

/** Defines the tests that every `SharedRecord` adapter must pass. */
export function recordSuite(
  { url, remove, toName = (name) => name }: RecordServer,
  runs = { onVirtualTime: true },
): void {
  const open = (name: string) => connected(url()).open(toName(name));
  const cases = recordContract({ open, openSeparately: open, remove: (name) => remove(toName(name)) });
  test.each(cases)('the adapter meets the `SharedRecord` contract: $name', ({ run }) => expectToPass(run));

  describe('with real processes', () => {
    test('exactly one new leader is elected after each kill -9, pause, SIGTERM or deletion of the lease record', async () => {
      await using fleet = new Fleet(url());
      await createReleasedLease(url(), fleet.settings.name);
      for (const wallOffsetMs of [-3_600_000, 0, 3_600_000, 0])
        await fleet.start(1, { wallOffsetMs, cleanupMs: 300 });
      let { pid: leader } = await fleet.nextLeader();
      let faultAt = 0;
      for (const signal of ['SIGKILL', 'SIGSTOP', 'SIGTERM'] as const) {
        const previous = leader;
        faultAt = nowMs();
        await fleet.signal([previous], signal);
        leader = await expectFailover(fleet, faultAt);
        if (signal === 'SIGSTOP') await fleet.signal([previous], 'SIGCONT');
        const ended =
          signal !== 'SIGKILL' &&
          (await fleet.find('jobEnd', ({ pid, at }) => pid === previous && at > faultAt));
        if (ended && signal === 'SIGTERM')
          expect((await fleet.nextLeader(faultAt)).at).toBeGreaterThan(ended.at);
      }
      // Wait until the follower has seen the current term. The follower's clock is skewed, so it could
      // otherwise reuse a fencing token after the record is deleted. Ignore events from before the last
      // fault, because the same process may have been the leader in an earlier term.
      await fleet.find(
        'makeLeader',
        ({ pid, at, text }) => at > faultAt && pid !== leader && text === String(leader),
      );
      const deletedAt = nowMs();
      await remove(fleet.settings.name);
      await expectFailover(fleet, deletedAt);
      await fleet.find('warning', ({ text }) => /^RECORD_ROLLED_BACK/.test(text ?? ''));
    });

    test('a schedule misses no run despite restarts, kill -9 and a pause', () => checkUnderFaults(url()));
  });

  if (!runs.onVirtualTime) return;
  describe('with a virtual clock', () => {
    jobSuite('Replica', (size) => {
      const world = new World();
      const options = {
        record: onVirtualTime(connected(url())),
        leaderTimeoutMs: L,
        handoverMs: HANDOVER_MS,
      };
      const replicas = Array.from({ length: size }, () => new Replica({ ...options, clock: world.host() }));
      return { world, members: replicas.map((replica) => ({ raft: replica, service: replica })) };
    });

    test.each([1, 2])(
      'every scheduled run that is dropped during random operations is reported (seed %d)',
      (seed) => {
        const records = connected(url());
        return new Operations('replicas', seed, () => onVirtualTime(records)).check();
      },
    );
  });
}
