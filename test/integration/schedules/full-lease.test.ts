// Schedules in a record with the size limit of a Kubernetes Lease, on virtual time.
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { MAX_VALUE_BYTES, newLease, withValue } from '../../../src/replicas/kubernetes/lease.ts';
import { A } from '../../support/constants.ts';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';

async function run(count: number, nameLength: number, history: 'full' | 'none') {
  const cluster = new ScheduleCluster([A], { registry: false });
  const record = Object.assign(new MemoryRecord(), { maxBytes: MAX_VALUE_BYTES });
  const realSwap = record.swap.bind(record);
  const swap = vi.spyOn(record, 'swap').mockImplementation(async (expected, next, options) => {
    withValue(newLease('schedules'), next);
    return realSwap(expected, next, options);
  });
  for (let at = 0; at < count; at++) {
    const options = {
      name: `${at}`.padEnd(nameLength, '-'),
      cron: `${at % 5}/20 * * * * *`,
      record,
      history,
    };
    void cluster.add(options, () => Promise.reject(new Error('é'.repeat(300))));
  }
  await cluster.runTo(35);
  expect(new Set(cluster.errorCodes)).toEqual(new Set(['JOB_FAILED']));
  return { swaps: swap.mock.calls.length, attempts: cluster.attempts.length, text: record.value ?? '' };
}

test.each([
  [200, 256, false],
  [300, 3, false],
  [500, 50, true],
])(
  '%i failing schedules with names of %i characters fit, with no extra write',
  async (count, nameLength, isFull) => {
    const [full, none] = [await run(count, nameLength, 'full'), await run(count, nameLength, 'none')];
    expect([full.swaps, full.attempts]).toEqual([none.swaps, none.attempts]);
    expect(Buffer.byteLength(full.text)).toBeLessThanOrEqual(Math.max(MAX_VALUE_BYTES, none.text.length));
    expect(full.text).toContain('éé');
    expect(
      MAX_VALUE_BYTES - Buffer.byteLength(full.text) < 1_000,
      `${none.text.length} bytes without history`,
    ).toBe(isFull);
  },
);
