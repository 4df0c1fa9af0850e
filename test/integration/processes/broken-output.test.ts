import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { ROOT } from '../../docs/documents.ts';

const FULL_DISK = '/dev/full';

/** Runs `statements` five times in a process whose stdout and stderr fail, and returns its exit code. */
async function exitCodeOf(fault: string, statements: string): Promise<number> {
  const program = `
    import { once } from 'node:events';
    import { setImmediate } from 'node:timers/promises';
    import { RaftNode } from 'raftbeat';
    const warn = (logger) => new RaftNode({ ip: 'a', logger }).emit('warning', { code: 'SLOW_JOB', message: 'slow' });
    await once(process.stdin.resume(), 'end');
    for (let at = 0; at < 5; at++) {
      ${statements};
      await setImmediate();
    }`;
  const output = fault === 'a full disk' ? openSync(FULL_DISK, 'w') : 'pipe';
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: ROOT,
    stdio: ['pipe', output, output],
  });
  if (output !== 'pipe') closeSync(output);
  await Promise.all([child.stdout, child.stderr].map((pipe) => pipe && once(pipe.destroy(), 'close')));
  child.stdin?.end();
  const [code] = await once(child, 'exit');
  return code;
}

describe.each(['a closed pipe', ...(existsSync(FULL_DISK) ? ['a full disk'] : [])])('with %s', (fault) => {
  test.each([
    ['a warning without a logger', 'warn()'],
    ['a warning on the console', 'warn(console)'],
    [
      'a leader change on the console',
      "await using node = new RaftNode({ ip: 'a', logger: console }); await node.elect()",
    ],
  ])('the process survives %s', async (_, statements) => {
    expect(await exitCodeOf(fault, statements)).toBe(0);
  });

  test("the application's own failed write still ends the process", async () => {
    expect(await exitCodeOf(fault, "at < 4 ? warn() : process.stderr.write('own')")).toBe(1);
  });
});
