import { readdirSync, readFileSync } from 'node:fs';

/** Returns the total CPU time of a process's threads. */
export function cpuMs(pid: number): number {
  const tasks = `/proc/${pid}/task`;
  return readdirSync(tasks).reduce((sum, task) => sum + ranMs(`${tasks}/${task}`), 0);
}

export function residentBytes(pid: number): number {
  const [, kilobytes] = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return 1_024 * Number(kilobytes);
}

/**
 * Returns a thread's CPU time from the scheduler's statistics, because `/proc/PID/stat` has a resolution of
 * only 10 ms.
 */
function ranMs(task: string): number {
  const [nanoseconds] = readFileSync(`${task}/schedstat`, 'utf8').split(' ');
  return Number(nanoseconds) / 1e6;
}
