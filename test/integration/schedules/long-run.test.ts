import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { compiled } from '../../support/compiled.ts';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { Fleet } from './fleet.ts';

const program = await compiled(new URL('long-run.ts', import.meta.url));

const INSTANCES = [0, 1, 2];
/**
 * How many times the run is handed over. This is deliberately more than the default limit of three attempts.
 */
const HANDOVERS = 4;

test('a long scheduled run completes despite a rolling deploy of three nodes', () => checkDeploy(''));

test.runIf(await hasPostgres())(
  'a long scheduled run completes despite a rolling deploy of three replicas',
  async () => {
    const postgres = await startPostgres();
    cleanups.push(() => postgres.end());
    await checkDeploy(postgres.url);
  },
);

/** Runs a rolling deploy in the worst order, which always restarts the instance that is running the job. */
async function checkDeploy(databaseUrl: string): Promise<void> {
  // The first election must be over by then, even after a slow start and a pause of the machine.
  const due = new Date(Date.now() + 3 * STEADY_TIMEOUT_MS);
  const daily = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  const fleet: Fleet = new Fleet(
    await freeAddresses(3),
    (_, env) => new Run([program, fleet.directory, daily], { ...env, DATABASE_URL: databaseUrl }),
  );
  const whoSays = async (line: string): Promise<number> => {
    const says = (instance: number) => fleet.process(instance).output.includes(line);
    await fleet.until(() => INSTANCES.some(says));
    return INSTANCES.findIndex(says);
  };

  await Promise.all(INSTANCES.map((instance) => fleet.start(instance).says(/ready/)));
  for (let attempt = 1; attempt <= HANDOVERS; attempt++) {
    const instance = await whoSays(`started attempt ${attempt}`);
    fleet.process(instance).signal('SIGTERM');
    expect(await fleet.process(instance).ends(), fleet.output).toBe(0);
    await fleet.start(instance).says(/ready/);
  }
  const last = HANDOVERS + 1;
  await whoSays(`started attempt ${last}`);
  writeFileSync(join(fleet.directory, 'finish'), '');

  for (const instance of INSTANCES)
    await fleet.process(instance).says(new RegExp(`recorded attempt ${last} with 0 faults`));
  expect(fleet.output.match(/started attempt/g)).toHaveLength(last);
  expect(fleet.output.match(/finished attempt \d+/g)).toEqual([`finished attempt ${last}`]);
}
