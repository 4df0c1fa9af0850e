/**
 * Sends the demo's signals. Windows has no SIGSTOP and cannot catch SIGTERM, so both signals are emulated on
 * Windows.
 */
import type { ChildProcess } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { detached } from '../../runtime/process/async-context.ts';
import type { Injection } from './ledger.ts';

export const EMULATES_SIGNALS: boolean = process.platform === 'win32';
const POLL_MS = 10;

/**
 * Sends `signal` to this process. For SIGSTOP, it does not return until the parent has called {@link resume}
 * with the same store path.
 */
export function raise(signal: Injection['signal'], storePath: string): void {
  if (!EMULATES_SIGNALS || signal === 'SIGKILL') process.kill(process.pid, signal);
  // Emit the event outside the job's async context, like a real signal. Otherwise the shutdown would not wait
  // for the job.
  else if (signal === 'SIGTERM') setImmediate(() => detached(() => process.emit(signal, signal)));
  else {
    const neverNotified = new Int32Array(new SharedArrayBuffer(4));
    while (!existsSync(`${storePath}.resume`)) Atomics.wait(neverNotified, 0, 0, POLL_MS);
  }
}

export function resume(child: ChildProcess, storePath: string): void {
  if (EMULATES_SIGNALS) writeFileSync(`${storePath}.resume`, '');
  else child.kill('SIGCONT');
}

/**
 * Whether a process was ended by the signal that it sent to itself. Windows reports such an exit as exit code
 * 1, without a signal.
 */
export function exitedBy(
  raised: Injection['signal'] | null,
  code: number | null,
  signal: string | null,
): boolean {
  if (raised === null || raised === 'SIGSTOP') return false;
  return signal === raised || (EMULATES_SIGNALS && code === 1);
}
