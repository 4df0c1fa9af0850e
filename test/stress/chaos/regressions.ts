import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { runStorm, type StormResult } from './launch.js';

/** Named runs with a fixed seed and conditions. */
export const REGRESSIONS: ReadonlyMap<string, () => Promise<StormResult>> = new Map([
  ['cpu-starvation', cpuStarvation],
]);

/** With every core busy, badly tuned election timing leaves this run without a leader for a minute. */
async function cpuStarvation(): Promise<StormResult> {
  const busyLoops = Array.from(
    { length: availableParallelism() },
    () => new Worker('for (;;);', { eval: true }),
  );
  try {
    return await runStorm({
      seed: 83_895_701,
      ms: 60_000,
      transport: 'http',
      recoveryBoundMs: 30_000,
      // Pinned, because adding a fault would change the sequence that the seed selects.
      faults: [
        'SIGKILL',
        'SIGKILL of most',
        'SIGKILL of all',
        'SIGSTOP',
        'SIGSTOP of two',
        'SIGSTOP, then cut off',
        'restarts',
        'resign',
        'cut in two',
        'cut one way',
        'cut in part',
        'slow wires',
        'bad wires',
        'full disk',
        'read-only disk',
        'dead disk',
        'failing syncs',
        'power cut',
        'power cut of all',
        'lost disk',
        'removed member',
        'clock step',
        'blocked event loop',
        'memory pressure',
      ],
    });
  } finally {
    await Promise.all(busyLoops.map((loop) => loop.terminate()));
  }
}
