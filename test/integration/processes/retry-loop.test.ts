import { expect, test } from 'vitest';
import { Workspace } from '../../docs/workspace.ts';
import { freeAddresses } from '../../support/ports.ts';
import { until } from '../../support/runs.ts';

/** Retries without a delay, and resigns on SIGUSR2. */
const SERVICE = `
  import { setTimeout as sleep } from 'node:timers/promises';
  import { fromEnv } from 'raftbeat/env';

  const raft = fromEnv({ registry: true });
  process.on('SIGUSR2', () => raft.isLeader() && raft.resign().catch(console.error));
  await raft.start();
  async function write() {
    for (;;) {
      try {
        return await raft.publish(raft.ip, 1);
      } catch {
        await raft.waitForLeader().catch(() => {});
      }
    }
  }
  // The writes overlap, so that one of them begins while the node is saving a new term.
  await write();
  setInterval(write, 2);
  for (;;) {
    console.log('wrote in term', String((await write()).revision.term));
    await sleep(100);
  }`;

test('three processes that retry their writes without a delay survive ten handovers', async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.mjs', SERVICE);
  const members = await freeAddresses(3);
  const runs = members.map((ip) =>
    workspace.run(['main.mjs'], { RAFTBEAT_MEMBERS: members.join(), RAFTBEAT_ADDRESS: ip }),
  );
  const writesAfter = (term: number) =>
    until(
      () => {
        const terms = runs.map(({ stdout }) => Number(/(\d+)\n$/.exec(stdout)?.[1]));
        return terms.every((each) => each > term && each === terms[0]) && terms[0]!;
      },
      () => `writes after term ${term} in\n${runs.map(({ output }) => output.slice(-500)).join('---\n')}`,
    );
  let term = await writesAfter(0);
  for (let handovers = 0; handovers < 10; handovers++) {
    for (const run of runs) run.signal('SIGUSR2');
    term = await writesAfter(term);
  }
  for (const run of runs) run.signal('SIGTERM');
  expect(await Promise.all(runs.map((run) => run.ends()))).toEqual([null, null, null]);
});
