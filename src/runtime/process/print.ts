// Every line that the library prints goes through this file, so that a failed write does not end the process.
// A worker thread is not protected, because its output is written by the main thread's stream.
import { ownProcess, type StandardStream } from './own-process.ts';

/** How often a stream with a backlog is checked for the end of its writes. */
const BACKLOG_POLL_MS = 100;

const guarded = new WeakSet<StandardStream>();

/**
 * Prints a line, which is lost if the pipe is closed or the disk is full.
 *
 * @param level `info` goes to stdout, and the others go to stderr
 * @param target the console that the application has passed as its logger
 */
export function print(
  line: string,
  level: 'info' | 'warn' | 'error' = 'error',
  target: Pick<Console, typeof level> = console,
): void {
  ignoreWriteErrors(level === 'info' ? 'stdout' : 'stderr');
  target[level](line);
}

/** Emits a process warning, which Node.js prints to stderr. Browsers have none, and get a line instead. */
export function emitProcessWarning(code: string, message: string): void {
  const process = ownProcess();
  if (process?.emitWarning === undefined) {
    print(`raftbeat: ${message}`, 'warn');
    return;
  }
  ignoreWriteErrors('stderr');
  process.emitWarning(message, { type: 'RaftWarning', code });
}

/**
 * Node's console ignores only the first failed write, and the second is an uncaught `error` event. The listener
 * stays only until the next write has ended, so the application's own failed writes keep their effect.
 */
function ignoreWriteErrors(name: 'stdout' | 'stderr'): void {
  const process = ownProcess();
  const stream = process?.[name];
  if (process === null || stream?.on === undefined || guarded.has(stream)) return;
  const ignore = (): void => {};
  const release = (): void => {
    if (stream.writableLength > 0) {
      // In browsers and jsdom, a timer is a number.
      Object(setTimeout(release, BACKLOG_POLL_MS)).unref?.();
      return;
    }
    stream.off('error', ignore);
    guarded.delete(stream);
  };
  guarded.add(stream);
  stream.on('error', ignore);
  // A stream reports a failure through several ticks, all of which run before a microtask that one of them queues.
  process.nextTick(() => queueMicrotask(release));
}
