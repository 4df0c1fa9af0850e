import { Logger } from '@nestjs/common';
import { RaftError, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';

/** Returns a NestJS logger, and the calls that reach the application's logging service. */
function nestLogger() {
  const calls: unknown[][] = [];
  const at =
    (level: string) =>
    (...args: unknown[]) =>
      void calls.push([level, ...args]);
  Logger.overrideLogger({ log: at('log'), warn: at('warn'), error: at('error') });
  return { calls, logger: new Logger('Raft') };
}

test.each([
  ['node', (logger: Logger) => new RaftNode({ ip: 'a', logger })],
  ['host', (logger: Logger) => new RaftHost({ ip: 'a', logger })],
  ['replica', (logger: Logger) => new Replica({ record: new MemoryRecord(), logger })],
])(
  "a %s writes messages, codes and stacks to Nest's Logger, and preserves the logger's context",
  (_, create) => {
    const { calls, logger } = nestLogger();
    const raft = create(logger) as RaftNode;
    const cause = new Error('boom');
    raft.emit('warning', { code: 'SLOW_JOB', message: 'it is slow' });
    raft.emit('error', new RaftError('JOB_FAILED', 'it failed', { cause }));
    expect(calls).toEqual([
      ['warn', 'raftbeat: it is slow (SLOW_JOB)', 'Raft'],
      ['error', 'raftbeat: it failed (JOB_FAILED)', cause.stack, 'Raft'],
    ]);
  },
);

test("leader changes are logged with the `log()` method of Nest's Logger", async () => {
  const { calls, logger } = nestLogger();
  const raft = new RaftNode({ ip: 'a', logger });
  cleanups.push(() => raft.stop());
  await raft.elect();
  expect(calls).toEqual([['log', 'raftbeat: a is now the leader', 'Raft']]);
});
