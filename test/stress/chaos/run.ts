// Chaos tests with real processes, each with its own network namespace, disk and clock.
//   npm run chaos -- --minutes N --seed S [--transport http|websocket]
//   npm run chaos -- --defects [--minutes N] [--only TEXT]   must detect each seeded bug within N minutes
//   npm run chaos -- --regression NAME
import { parseArgs } from 'node:util';
import { ignoreShellSettings } from '../../support/shell-settings.ts';
import { DEFECTS } from './defects.ts';
import { findDefect } from './find-defect.ts';
import { canRunChaos, runChaos } from './launch.ts';
import { REGRESSIONS } from './regressions.ts';
import type { TransportName } from './settings.ts';
import { summary } from './summary.ts';

ignoreShellSettings();

const { values } = parseArgs({
  options: {
    minutes: { type: 'string' },
    seed: { type: 'string', default: '1' },
    transport: { type: 'string', default: 'http' },
    defects: { type: 'boolean', default: false },
    regression: { type: 'string' },
    only: { type: 'string', default: '' },
  },
});
if (!(await canRunChaos())) process.exit(2);
const hasPassed = await main();
process.exitCode = hasPassed ? 0 : 1;
// Suggest further commands only if the run passed, so that the output of a failed run ends with its
// violations.
if (hasPassed && process.argv.length === 2)
  console.log(
    `\nLonger runs:  npm run chaos -- --minutes 10 --seed 2 [--transport websocket]\nSeeded bugs:  npm run chaos -- --defects`,
  );

function main(): Promise<boolean> {
  if (values.regression !== undefined) return regression(values.regression);
  return values.defects ? findAllDefects() : runOnce();
}

async function regression(name: string): Promise<boolean> {
  const run = REGRESSIONS.get(name);
  if (run === undefined)
    throw new Error(`unknown regression ${name}; choose from ${[...REGRESSIONS.keys()].join(', ')}`);
  const result = await run();
  console.log(summary(result, `chaos: regression ${name}, ${result.violations.length} violations`));
  return result.violations.length === 0;
}

/** Runs one chaos test, and returns whether it passed. */
async function runOnce(): Promise<boolean> {
  const { transport } = values;
  const [minutes, seed] = [Number(values.minutes ?? 2), Number(values.seed)];
  if (transport !== 'http' && transport !== 'websocket')
    throw new Error(`--transport must be http or websocket, got ${transport}`);
  const result = await runChaos({ seed, ms: minutes * 60_000, transport });
  const { rounds } = result.report;
  const faults = rounds.flatMap((round) => round.faults).length;
  const counts = `${rounds.length} rounds, ${faults} faults, ${result.violations.length} violations`;
  const verdict = `chaos: seed ${seed}, ${transport satisfies TransportName}, ${minutes} minutes, ${counts}`;
  console.log(summary(result, verdict));
  return result.violations.length === 0;
}

/** Runs chaos tests with each seeded bug, and returns whether every bug was detected. */
async function findAllDefects(): Promise<boolean> {
  let found = 0;
  const defects = DEFECTS.filter(({ name }) => name.includes(values.only));
  for (const defect of defects) {
    const finding = await findDefect(defect, Number(values.minutes ?? 10) * 60_000);
    if (finding !== null) found++;
    console.log(`${defect.name}: ${finding ?? 'not found'}`);
  }
  console.log(`chaos: ${found} of ${defects.length} defects found`);
  return found === defects.length;
}
