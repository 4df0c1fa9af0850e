// Runs the seeds and prints the total number of leaderships. It runs outside the test runner, because the
// runner's module loader slows the simulation down.

import { seedCount } from '../../support/brief.ts';
import { runChaos } from '../../support/replicas/chaos.ts';

let leaderships = 0;
for (let seed = 1; seed <= seedCount(1_000); seed++)
  leaderships += await runChaos(seed).catch((cause) => {
    throw new Error(`seed ${seed} failed`, { cause });
  });
process.stdout.write(`${leaderships}\n`);
