import { writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';

/** Records the machine's load. Create it at the start of a run. */
export class Machine {
  readonly #loadBefore = loadavg();

  /** Prints the load average, and saves both the load average and `result` to `file`. */
  report(file: string, result: object): void {
    const machine = {
      node: process.version,
      processor: cpus()[0]?.model,
      cpus: cpus().length,
      loadBefore: this.#loadBefore,
      loadAfter: loadavg(),
    };
    const [before, after] = [machine.loadBefore[0]?.toFixed(1), machine.loadAfter[0]?.toFixed(1)];
    console.log(`${machine.cpus} cores of ${machine.processor}, load ${before} before, ${after} after`);
    writeFileSync(file, `${JSON.stringify({ machine, ...result }, null, 2)}\n`);
    console.log(file);
  }
}
