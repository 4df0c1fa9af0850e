import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { compiled } from '../../support/compiled.ts';

const program = await compiled(new URL('jobs-program.ts', import.meta.url));

async function exit(when: 'during-handover' | 'after-stop') {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [program, when]);
  return { stdout, warned: stderr.match(/\w+(?=: EXIT_DURING_HANDOVER)/g) };
}

test('if the process exits while a handover is waiting for a job, each node or host prints one warning', async () => {
  expect((await exit('during-handover')).warned).toEqual(['node', 'host']);
});

test('finished jobs do not leak memory, exit listeners or async hooks', async () => {
  const { stdout, warned } = await exit('after-stop');
  const { bytesPerCall, ...rest } = JSON.parse(stdout);
  expect({ ...rest, warned }).toEqual({ tracksPromises: false, listeners: 0, warned: null });
  expect(bytesPerCall).toBeLessThan(300);
});
