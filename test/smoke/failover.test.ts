import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { cleanups } from '../support/cleanups.ts';
import { freeAddresses } from '../support/ports.ts';
import { Run, until } from '../support/runs.ts';
import { makeDirectory } from '../support/temp-directory.ts';

const INSTANCE = fileURLToPath(new URL('instance.mjs', import.meta.url));

const tokensOf = ({ stdout }: Run) => [...stdout.matchAll(/^job (\d+)$/gm)].map(([, token]) => Number(token));

test('in a three-process cluster, another process takes over the job when the leader is killed', async () => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const members = await freeAddresses(3);
  const env = {
    NODE_ENV: undefined,
    RAFTBEAT_DATA_DIR: directory,
    RAFTBEAT_MEMBERS: members.join(),
    RAFTBEAT_SECRET: 'a secret that all three share',
    RAFTBEAT_TIMEOUT_MS: '1000',
  };
  const runs = members.map(
    (address) => new Run([INSTANCE], { ...env, RAFTBEAT_ADDRESS: address }, directory),
  );
  cleanups.push(...runs.map((run) => () => run[Symbol.asyncDispose]()));
  /** Waits until a process starts the job with a fencing token greater than `token`. */
  const jobAfter = (token: number) =>
    until(
      () => runs.find((run) => tokensOf(run).some((other) => other > token)) ?? null,
      () => `a job in\n${runs.map(({ output }) => output).join('\n')}`,
    );

  const leader = await jobAfter(0);
  leader.signal('SIGKILL');
  await leader.ends();
  const successor = await jobAfter(Math.max(...tokensOf(leader)));

  expect(successor).not.toBe(leader);
  const tokens = runs.flatMap(tokensOf);
  expect(tokens, 'no token is used twice').toEqual([...new Set(tokens)]);
});
