import { explore } from './explore.ts';

const USAGE = `Usage: npm run explore -- [--minutes N] [--seed S]
       npm run explore -- --repeat SIMULATION --seed S`;

try {
  const simulations = new URL('simulations.ts', import.meta.url);
  const isGreen = await explore(process.argv.slice(2), { simulations, limitMs: 120_000, print: console.log });
  process.exitCode = isGreen ? 0 : 1;
} catch (error) {
  console.error(`${error}\n${USAGE}`);
  process.exitCode = 2;
}
