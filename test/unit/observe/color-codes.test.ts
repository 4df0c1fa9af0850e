import type { JobsReport } from 'raftbeat/dashboard';
import { expect, test } from 'vitest';
import { shortError } from '../../../src/runtime/short-error.ts';
import { elected, type Instance, KINDS } from '../../support/schedules/service.ts';

const COLORED = '\x1b[31mno such \x1b[1mtable\x1b[22m\x1b[39m';
const PLAIN = 'no such table';

const reportOn = ({ raft }: Instance) =>
  raft.internalOperations.handle(
    { type: 'schedules' },
    { name: 'a test', errors: true },
  ) as Promise<JobsReport>;
const failWith = (message: string) => () => Promise.reject(new Error(message));

test.each([
  [COLORED, PLAIN],
  ['\x1b[38;2;255;0;0ma\x1b[m\x1b[K \x1b[38:5:196mb', 'a b'],
  ['\x1b[31mfailed\x1b(B\x1b[m', 'failed'],
  ['rate(errors[31m]) is invalid', 'rate(errors[31m]) is invalid'],
  ['postgres:\x1b[2m//app:hunter2@db', 'postgres://***@db'],
  ['\x1b[31mx\x1b[39m'.repeat(200), 'x'.repeat(200)],
])('color codes are removed before an error is masked and shortened (%#)', (message, stored) => {
  expect(shortError(new Error(message))).toBe(stored);
});

test.each(KINDS)('%s report the errors of schedules and jobs without color codes', async (kind) => {
  const service = (await elected(kind)).add({ maxAttempts: 1 }, failWith(COLORED));
  await service.runTo(12);
  const { leader } = service;
  void leader.raft.whileLeader(failWith(COLORED), { retry: true });
  await service.runTo(12.01);
  const report = await reportOn(leader);
  expect(report.schedules[0]?.attempts[0]?.error).toBe(PLAIN);
  expect(report.jobFaults[0]?.message).toContain(PLAIN);
  expect(JSON.stringify([report, service.messages('JOB_FAILED')])).not.toContain('[31m');
});

test.each([
  [COLORED, PLAIN],
  ['cut within a code\x1b[3...the end', 'cut within a code...the end'],
  ['cut within a code\x1b...the end', 'cut within a code...the end'],
])('the stored error %j is reported as %j', async (stored, shown) => {
  const service = (await elected('replicas')).add({ maxAttempts: 1 }, failWith('placeholder'));
  await service.runTo(12);
  service.record.value = service.record.value!.replace('"placeholder"', JSON.stringify(stored));
  await service.runTo(15);
  expect((await reportOn(service.followers[0])).schedules[0]?.attempts[0]?.error).toBe(shown);
});
