import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { type ChaosResult, runChaos } from './launch.ts';

/** Named runs with a fixed seed and conditions. */
export const REGRESSIONS: ReadonlyMap<string, () => Promise<ChaosResult>> = new Map([
  ['cpu-starvation', cpuStarvation],
]);

/**
 * Runs a fixed seed while every core is busy. If the election timing is badly tuned, the cluster has no
 * leader for a minute.
 */
async function cpuStarvation(): Promise<ChaosResult> {
  const busyLoops = Array.from(
    { length: availableParallelism() },
    () => new Worker('for (;;);', { eval: true }),
  );
  try {
    return await runChaos({
      seed: 83_895_701,
      ms: 60_000,
      transport: 'http',
      recoveryBoundMs: 30_000,
      // List the faults explicitly instead of using the default of all faults. With the default, adding a new
      // kind of fault to the test suite would change the sequence that this seed produces.
      faults: [
        'SIGKILL',
        'SIGKILL of a quorum',
        'SIGKILL of all',
        'SIGSTOP',
        'SIGSTOP of two',
        'SIGSTOP, then partition',
        'restarts',
        'resign',
        'full partition',
        'one-way partition',
        'partial partition',
        'slow links',
        'lossy links',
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
