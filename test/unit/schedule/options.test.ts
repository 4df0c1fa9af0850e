import type { ScheduleOptions } from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { A, B, C } from '../node/virtual.js';
import { ScheduleLab } from './fixture.js';

const badOption = (text: string) => ({ code: 'BAD_OPTION', message: expect.stringContaining(text) });

test.each(
  Object.entries({
    cron: [
      '',
      undefined,
      '* * * *',
      '0 0 0 * * * 2030',
      '61 * * * *',
      '0 0 30 2 *',
      '2030-01-01T00:00:00',
      '0 03:00 * * *',
      '@reboot',
    ],
    timeZone: ['', 'Europe/Berlim', null, 60],
    timezone: ['Europe/Berlin'],
    name: ['', undefined, 'a\nb'],
    maxAttempts: [0, 1.5, '3'],
    catchUp: ['all', 'constructor', -1, Infinity, true],
    timeoutMs: [0, Number.NaN, '100'],
    record: [{}, null],
    signal: [new AbortController()],
  }).flatMap(([option, values]) => values.map((value) => [option, value] as const)),
)('rejects %s: %j before there is a leader', async (option, value) => {
  const options = { [option]: value } as Partial<ScheduleOptions>;
  await expect(new ScheduleLab([A, B, C]).add(options)).rejects.toMatchObject(badOption(option));
});

test.each([
  ['0 3 * * *', '2023-11-15T03:00Z'],
  [' 30  0 03 * * *\n', '2023-11-15T03:00:30Z'],
  ['0/5 * * * *', '2023-11-14T22:15Z'],
  ['0 0 9 ? * MON', '2023-11-20T09:00Z'],
  ['0 0 L * *', '2023-11-30T00:00Z'],
  ['0 0 29 2 *', '2024-02-29T00:00Z'],
  ['@daily', '2023-11-15T00:00Z'],
])('reads %j in UTC', (cron, next) => {
  const lab = new ScheduleLab();
  void lab.add({ cron });
  expect(lab.node(A).metrics().schedules).toMatchObject([{ nextRunAtMs: Date.parse(next), lastRun: null }]);
});

test('rejects a node with neither a registry nor a record', async () => {
  await expect(new ScheduleLab([A], { registry: false }).add()).rejects.toMatchObject(badOption('registry'));
});

test('rejects a duplicate name until the first schedule has stopped', async () => {
  const lab = new ScheduleLab();
  const controller = new AbortController();
  const first = lab.add({ signal: controller.signal });
  await expect(lab.add()).rejects.toMatchObject(badOption('"report"'));
  await lab.runTo(11);
  controller.abort();
  await first;
  expect(lab.node(A).metrics().schedules).toBeUndefined();
  void lab.add();
  await lab.runTo(21);
  expect(lab.ticks()).toEqual([10, 20]);
});
