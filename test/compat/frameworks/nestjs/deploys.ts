import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../../support/patience.ts';
import { freeAddresses } from '../../../support/ports.ts';
import { type Run, until } from '../../../support/runs.ts';
import type { Project } from '../project.ts';
import { singleNode } from './service.ts';

const INTERRUPTED = /gave up on the run for (\S+); attempt 1 of 1 has no recorded result/g;

const nextSecond = (): number => Math.ceil(Date.now() / 1_000);
const secondsFrom = (first: number): number[] =>
  Array.from({ length: nextSecond() - first + 1 }, (_, at) => first + at);

export function testDeploys(project: Project, databaseUrl: () => string): void {
  test.each(['fromEnv', 'Replica'])(
    'with %s, a rolling deploy and a SIGKILL repeat no run, and lose only what the SIGKILL interrupts',
    async (elector) => {
      const db = new pg.Client(databaseUrl());
      await db.connect();
      onTestFinished(() => db.end());
      await db.query(
        'DROP TABLE IF EXISTS runs, hangs; CREATE TABLE runs (due float8); CREATE TABLE hangs ()',
      );
      const members = await freeAddresses(3);
      const env = {
        ...(await singleNode(project)),
        RAFTBEAT_MEMBERS: members.join(),
        RAFTBEAT_TIMEOUT_MS: undefined,
        DATABASE_URL: databaseUrl(),
      };
      const processes: Run[] = [];
      const output = () => processes.map((run) => run.output).join('---\n');
      const start = async (address: string) => {
        const run = project.start(['node', 'dist/cluster.js', elector, String(STEADY_TIMEOUT_MS)], {
          ...env,
          RAFTBEAT_ADDRESS: address,
        });
        processes.push(run);
        await run.says(/found the leader/);
        return { address, run };
      };
      const completed = async (): Promise<number[]> =>
        (await db.query('SELECT due FROM runs')).rows.map(({ due }) => due);
      const interrupted = () =>
        [...output().matchAll(INTERRUPTED)].map(([, time]) => Date.parse(time!) / 1_000);
      const accountFor = (due: readonly number[]) =>
        until(
          async () => {
            const known = [...(await completed()), ...interrupted()];
            return due.every((second) => known.includes(second));
          },
          () => `the runs for ${due} in\n${output()}`,
        );

      const old = await Promise.all(members.map(start));
      const first = nextSecond();
      await accountFor([first]);
      for (const { address, run } of old) {
        run.signal('SIGTERM');
        await run.ends();
        await start(address);
      }
      const duringDeploy = secondsFrom(first);
      await accountFor(duringDeploy);
      expect(await completed(), output()).toEqual(expect.arrayContaining(duringDeploy));

      await db.query('INSERT INTO hangs DEFAULT VALUES');
      const leader = await until(
        () => processes.find((run) => run.output.includes('hangs in')) ?? null,
        output,
      );
      const hung = Number((await leader.says(/hangs in (\d+)\n/))[1]);
      leader.signal('SIGKILL');
      await accountFor([hung]);
      await accountFor(secondsFrom(first));

      const runs = await completed();
      expect(runs).toEqual([...new Set(runs)]);
      expect(runs).not.toContain(hung);
    },
  );
}
