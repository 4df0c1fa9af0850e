// Runs 1,000 seeds outside the test runner, whose module loader slows them down, and prints the total number
// of leaderships.
import { runChaos } from '../../support/replicas/chaos.js';

let leaderships = 0;
for (let seed = 1; seed <= 1_000; seed++)
  leaderships += await runChaos(seed).catch((cause) => {
    throw new Error(`seed ${seed} failed`, { cause });
  });
process.stdout.write(`${leaderships}\n`);
