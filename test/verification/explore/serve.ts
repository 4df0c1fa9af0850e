import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import { parentPort } from 'node:worker_threads';

/** Each function runs one seed, and throws if the run is red. */
export type Simulations = Readonly<Record<string, (seed: number) => Promise<unknown>>>;

export interface Run {
  readonly name: string;
  readonly seed: number;
}

/** Runs in a worker. Sends the names of the simulations, and then answers each `Run` with its failure or null. */
export function serve(simulations: Simulations): void {
  const port = parentPort!;
  port.on('message', async ({ name, seed }: Run) => {
    try {
      // Start in a microtask, as a test does. Otherwise a simulation's first tick would precede its promises.
      await setImmediate();
      await simulations[name]!(seed);
      // An unhandled rejection ends the worker. That must happen during the run that caused it.
      await setImmediate();
      port.postMessage(null);
    } catch (error) {
      port.postMessage(inspect(error));
    }
  });
  port.postMessage(Object.keys(simulations));
}
