import { Logger } from '@nestjs/common';
import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => void vi.useRealTimers().unstubAllEnvs());

type Nest = typeof import('raftbeat/nestjs');

test.each<[string, number, (nest: Nest) => unknown]>([
  ['no module', 1, () => {}],
  ['forRoot', 0, ({ RaftbeatModule }) => RaftbeatModule.forRoot()],
  ['forRootAsync', 0, ({ RaftbeatModule }) => RaftbeatModule.forRootAsync({ useFactory: () => ({}) })],
  ['RAFTBEAT_DISABLED', 0, () => vi.stubEnv('RAFTBEAT_DISABLED', '1')],
])('decorated methods with %s cause %i warnings', async (_, count, setUp) => {
  Reflect.deleteProperty(globalThis, Symbol.for('raftbeat: has NestJS module'));
  vi.resetModules();
  const nest = await import('raftbeat/nestjs');
  const warn = vi.spyOn(Logger.prototype, 'warn').mockReturnValue();
  vi.useFakeTimers();
  setUp(nest);
  nest.LeaderCron('@daily')({}, 'report', {});
  nest.WhileLeader()({}, 'poll', {});
  vi.runAllTimers();
  expect(warn.mock.calls).toEqual(Array(count).fill([expect.stringContaining('RaftbeatModule.forRoot()')]));
});
