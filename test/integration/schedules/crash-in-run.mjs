// Preloaded into an example. Once the file CRASH_FILE exists, the next report kills its own process, so the
// crash always comes after the job's work and before its result is stored.
import { existsSync, rmSync } from 'node:fs';

const { log } = console;

console.log = (...values) => {
  log(...values);
  if (!String(values[0]).startsWith('report for') || !existsSync(process.env.CRASH_FILE)) return;
  rmSync(process.env.CRASH_FILE);
  process.kill(process.pid, 'SIGKILL');
};
