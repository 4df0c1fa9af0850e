import { RaftError } from 'raftbeat';
import { expect, test } from 'vitest';
import { RunCalls } from '../../../src/runtime/jobs/run-calls.ts';

const LAST = { ip: 'a' } as never;

/** Returns the outcome of a wait for a leader, during which the elector stops, and the wait fails with `code`. */
function waitThroughStop(isRun: boolean, code: 'NOT_RUNNING' | 'ABORTED'): Promise<unknown> {
  let hasStopped = false;
  const calls = new RunCalls({ awaitsCaller: isRun } as never, () => hasStopped);
  const next = async (): Promise<never> => {
    hasStopped = true;
    throw new RaftError(code, 'the wait has ended');
  };
  return calls.leader(next, () => LAST).catch((error) => error.code);
}

test('only a run gets the last leader when its elector stops', async () => {
  expect(await waitThroughStop(true, 'NOT_RUNNING')).toBe(LAST);
  expect(await waitThroughStop(false, 'NOT_RUNNING')).toBe('NOT_RUNNING');
});

test('a run that aborts its own wait gets no leader', async () => {
  expect(await waitThroughStop(true, 'ABORTED')).toBe('ABORTED');
});
