// The job of the programs in this folder, and the events through which a test observes them.
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ScheduleContext } from 'raftbeat/schedule';
import { STEADY_TIMEOUT_MS } from '../../../support/patience.ts';

export const LEADER_TIMEOUT_MS = STEADY_TIMEOUT_MS;
export const RUN_LEASE_MS = 3 * LEADER_TIMEOUT_MS;
/** Long enough to cost the leader its lease, and less than half of the run lease. */
export const FAULT_MS = 1.2 * LEADER_TIMEOUT_MS;

export interface Settings {
  readonly id: number;
  readonly url: string;
  /** The name of the service's lease, and the prefix of its other record. */
  readonly service: string;
  /** The directory in which the test creates the files `finish` and `block`. */
  readonly directory: string;
  readonly cron: string;
  readonly runLeaseMs: number;
  /** The `dist` folder of a release to run instead of this version, without `runLeaseMs`. */
  readonly release?: string;
  /** Makes the job take this long, instead of waiting for the file `finish`. */
  readonly jobMs?: number;
}

export interface Event {
  readonly name: 'ready' | 'polling' | 'started' | 'aborted' | 'finished' | 'problem' | 'closing';
  readonly id: number;
  readonly atMs: number;
  readonly detail?: unknown;
}

export const settings = (): Settings => JSON.parse(process.argv[2] ?? '');

export function report(name: Event['name'], detail?: unknown): void {
  console.log(JSON.stringify({ name, id: settings().id, atMs: Date.now(), detail } satisfies Event));
}

/** Reports an abort, but keeps working. */
export async function longJob({ scheduledAt, attempt, signal }: ScheduleContext): Promise<void> {
  const { directory, jobMs = Infinity } = settings();
  const endMs = Date.now() + jobMs;
  const onAbort = (): void => report('aborted');
  signal.addEventListener('abort', onAbort);
  report('started', attempt);
  while (Date.now() < endMs && !existsSync(join(directory, 'finish'))) {
    await sleep(50);
    if (!existsSync(join(directory, 'block'))) continue;
    rmSync(join(directory, 'block'));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, FAULT_MS);
  }
  signal.removeEventListener('abort', onAbort);
  report('finished', scheduledAt.getTime());
}
