import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { recentOf } from '../../../src/schedule/state/recent.js';
import { decodeDocument } from '../../../src/schedule/state/record-document.js';
import { RollbackReserve } from '../../../src/schedule/state/rollback-reserve.js';
import { elected } from '../../support/schedules/service.js';

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];

/** Starts on a record that an older release has filled with history, up to 100 bytes below its limit. */
async function upgraded() {
  const record = new MemoryRecord();
  const older = await elected('replicas');
  for (const name of NAMES) older.add({ name, record });
  await older.runTo(11);
  const bytes = record.value?.length ?? 0;
  Object.assign(record, { maxBytes: bytes + 100 });
  const service = await elected('replicas');
  await service.runTo(12);
  for (const name of NAMES) service.add({ name, record });
  const entries = () => [...decodeDocument(record.value ?? '').values()].flatMap(recentOf);
  return { service, record, bytes, entries };
}

test('a record that is inside the reserve keeps its size and its history, however many runs follow', async () => {
  const { service, record, bytes, entries } = await upgraded();
  expect(entries()).toHaveLength(8);
  for (let second = 21; second < 200; second += 10) {
    await service.runTo(second);
    expect(record.value?.length).toBeLessThanOrEqual(bytes);
    expect(entries().length).toBeGreaterThanOrEqual(7);
  }
  expect(
    entries().map(({ startedAtMs }) => startedAtMs > service.instances[0]!.clock.wallNow() - 2_000),
  ).not.toContain(false);
});

test('that history yields to the reserve of an added schedule', async () => {
  const { service, record, bytes, entries } = await upgraded();
  service.add({ name: 'added', cron: '@daily', record });
  await service.runTo(14);
  expect(record.value?.length).toBeLessThanOrEqual(bytes - 550);
  expect(entries().length).toBeGreaterThan(0);
});

test('a record that has left the reserve does not return to it', async () => {
  const { service, record, entries } = await upgraded();
  await service.runTo(14);
  record.value = null;
  await service.runTo(61);
  expect([String(record.value).includes('"succeeded"'), entries()]).toEqual([true, []]);
});

test('the fullest document that was read inside the reserve sets the limit', () => {
  const reserve = new RollbackReserve();
  const states = new Map([['report', {}]]);
  const limits = [800, 700, 900].map((bytes) => {
    reserve.onRead({ text: 'x'.repeat(bytes), states }, 1_000);
    return reserve.limitFor(states, 1_000);
  });
  expect(limits).toEqual([800, 800, 900]);
});
