import { execFileSync } from 'node:child_process';
import { openSync, read, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The size of the pool, unless `UV_THREADPOOL_SIZE` is set. */
const THREADS = 4;
const QUEUED = 10;

/**
 * Makes each task of this process wait about `waitMs` for the thread pool, without using the CPU or the disk. With
 * `Infinity`, the pool stays full. It needs `mkfifo`.
 *
 * Each task of the load holds a thread until it has read one byte from a pipe, and is then submitted again.
 *
 * @returns a function that ends the load
 */
export function keepThreadPoolBusy(waitMs: number): () => void {
  const path = join(tmpdir(), `raftbeat-pipe-${process.pid}`);
  execFileSync('mkfifo', [path]);
  const pipe = openSync(path, 'r+');
  rmSync(path);
  let isOver = false;
  const submit = (): void => read(pipe, Buffer.alloc(1), 0, 1, null, () => isOver || submit());
  for (let task = 0; task < THREADS + QUEUED; task++) submit();
  const timer = waitMs < Infinity ? setInterval(() => writeSync(pipe, '.'), waitMs / QUEUED) : undefined;
  const end = (): void => {
    isOver = true;
    clearInterval(timer);
    writeSync(pipe, '.'.repeat(THREADS + QUEUED));
  };
  // Node cannot exit while a thread is blocked.
  process.on('exit', end);
  return end;
}
