import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { compiled } from '../../support/compiled.js';

const program = await compiled(new URL('jobs-program.ts', import.meta.url));

async function exit(when: 'during-handover' | 'after-stop') {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [program, when]);
  return { stdout, warned: stderr.match(/\w+(?=: EXIT_DURING_HANDOVER)/g) };
}

test('exiting while a handover waits for a job prints one warning per node or host', async () => {
  expect((await exit('during-handover')).warned).toEqual(['node', 'host']);
});

test('after jobs finish, no memory is leaked, no exit listener remains, and async hooks no longer track promises', async () => {
  const { stdout, warned } = await exit('after-stop');
  const { bytesPerCall, ...rest } = JSON.parse(stdout);
  expect({ ...rest, warned }).toEqual({ tracksPromises: false, listeners: 0, warned: null });
  expect(bytesPerCall).toBeLessThan(300);
});
