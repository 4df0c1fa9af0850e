/**
 * Graceful shutdown on signals: stops all nodes and hosts, then terminates the process. If the application
 * also handles the signal, exiting is left to its handler.
 */

import { RaftError } from '../../core/errors.ts';
import { builtInModule } from '../../workarounds/built-in-modules.ts';
import { signalExitListeners } from '../../workarounds/signal-exit.ts';
import type { Clock } from '../clock.ts';
import { reasonOf } from '../reason.ts';
import { hintIfStillAlive } from './exit-hint.ts';
import { warnIfOrphaned } from './exit-warnings.ts';
import { ownProcess, type Process } from './own-process.ts';
import { print } from './print.ts';

type Stop = () => Promise<void>;

/** Under `npm start`, one Ctrl+C arrives twice. A signal counts as a repeat only this long after the first. */
const REPEAT_AFTER_MS = 1_000;

/** The node or host that signals stop, for the messages about its shutdown. */
export interface SignalOwner {
  readonly clock: Pick<Clock, 'now'>;
  label(): string;
  /** Describes what its shutdown is waiting for. */
  awaited(): string;
}

export class ExitSignals {
  /** What to do on each signal. */
  readonly #stops: ReadonlyMap<string, Stop>;
  readonly #owner: SignalOwner | undefined;
  /** From when a signal is answered with an explanation. Null before the first signal, and Infinity once it was given. */
  #explainsFrom: number | null = null;
  #cancelOrphanWarning: (() => void) | null = null;

  /**
   * @param onError reports a failed shutdown, since no caller awaits it
   * @throws RaftError `BAD_OPTION` in a worker thread
   */
  constructor(
    names: readonly string[],
    stop: Stop,
    onError: (error: RaftError) => void,
    owner?: SignalOwner,
  ) {
    if (names.length > 0 && isWorkerThread())
      throw new RaftError(
        'BAD_OPTION',
        `stopOnSignals: a worker thread cannot receive ${names.join(' or ')}. A build must not start raftbeat, because it could lead and run jobs (see frameworks.md). If this is not a build, pass stopOnSignals: false only in the worker, as in stopOnSignals: isMainThread. If production uses a worker too, handle signals in the main thread, and tell the worker to call stop()`,
      );
    const onSignal = (name: string): Promise<void> => {
      this.#explainRepeat(name);
      return stop().catch((cause) => onError(shutdownFailed(name, cause)));
    };
    this.#stops = new Map(names.map((name) => [name, () => onSignal(name)]));
    this.#owner = owner;
  }

  /** Idempotent. */
  listen(): void {
    for (const [name, stop] of this.#stops) handlerFor(name).add(stop);
    if (this.#owner !== undefined) this.#cancelOrphanWarning ??= warnIfOrphaned(this.#owner.label());
  }

  unlisten(): void {
    for (const [name, stop] of this.#stops) handlerFor(name).delete(stop);
    this.#explainsFrom = null;
    this.#cancelOrphanWarning?.();
    this.#cancelOrphanWarning = null;
  }

  /** Answers the first repeated signal. It prints to stderr, because the sender may be watching the terminal. */
  #explainRepeat(name: string): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    const now = owner.clock.now();
    this.#explainsFrom ??= now + REPEAT_AFTER_MS;
    if (now < this.#explainsFrom) return;
    this.#explainsFrom = Infinity;
    const { pid, platform } = ownProcess() as Process;
    const command = platform === 'win32' ? `taskkill /F /PID ${pid}` : `kill -9 ${pid}`;
    print(
      `raftbeat ${owner.label()}: STOP_DELAYED: ${name} is ignored, because the shutdown is still waiting for ${owner.awaited()}. To end the process anyway, run \`${command}\``,
    );
  }
}

function isWorkerThread(): boolean {
  return builtInModule<{ readonly isMainThread: boolean }>('node:worker_threads')?.isMainThread === false;
}

/** These numbers are the same on every platform. */
const COMMON_SIGNALS: Readonly<Record<string, number>> = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 };

function signalNumber(name: string): number {
  const os = builtInModule<{ readonly constants: { readonly signals: typeof COMMON_SIGNALS } }>('node:os');
  return (os?.constants.signals ?? COMMON_SIGNALS)[name] ?? 0;
}

function shutdownFailed(signal: string, cause: unknown): RaftError {
  const code = cause instanceof RaftError ? cause.code : 'INTERNAL';
  return new RaftError(code, `the shutdown after ${signal} failed: ${reasonOf(cause)}`, { cause });
}

const HANDLERS = Symbol.for('raftbeat: exits by signal');

/**
 * Returns the process-wide handler for a signal, which all loaded copies of this package share. With separate
 * handlers, each copy would mistake the other for an application handler, and neither would exit.
 */
function handlerFor(name: string): Pick<SignalHandler, 'add' | 'delete'> {
  const shared = globalThis as { [HANDLERS]?: Map<string, Pick<SignalHandler, 'add' | 'delete'>> };
  shared[HANDLERS] ??= new Map();
  const exit = shared[HANDLERS].get(name) ?? new SignalHandler(name, ownProcess() as Process);
  shared[HANDLERS].set(name, exit);
  return exit;
}

class SignalHandler {
  readonly #name: string;
  readonly #process: Process;
  readonly #stops = new Set<Stop>();
  #wasSignaled = false;
  #lostListener = false;

  constructor(name: string, process: Process) {
    this.#name = name;
    this.#process = process;
  }

  add(stop: Stop): void {
    this.#stops.add(stop);
    if (this.#process.listeners(this.#name).includes(this.#onSignal)) return;
    this.#process.on(this.#name, this.#onSignal);
    this.#process.on('removeListener', this.#onListenerRemoved);
  }

  delete(stop: Stop): void {
    this.#stops.delete(stop);
    // Do not remove the listener after a signal has arrived. Many programs re-raise the signal after their
    // cleanup, and a process with PID 1 would ignore the signal if it had no listener.
    if (this.#stops.size === 0 && !this.#wasSignaled) this.#unlisten();
  }

  #unlisten(): void {
    this.#process.off('removeListener', this.#onListenerRemoved);
    this.#process.off(this.#name, this.#onSignal);
  }

  /**
   * Detects an application handler that was added with `process.once`. Node may already have removed such a
   * handler by the time `#onSignal` counts the listeners.
   */
  readonly #onListenerRemoved = (event: string): void => {
    if (event !== this.#name) return;
    this.#lostListener = true;
    queueMicrotask(() => {
      this.#lostListener = false;
    });
  };

  readonly #onSignal = async (): Promise<void> => {
    const isFirst = !this.#wasSignaled;
    this.#wasSignaled = true;
    const others = this.#process.listeners(this.#name).length - 1 - signalExitListeners();
    const hasAppHandler = others > 0 || this.#lostListener;
    await Promise.allSettled([...this.#stops].map((stop) => stop()));
    if (!hasAppHandler) this.#terminate();
    else if (isFirst && this.#name === 'SIGTERM') hintIfStillAlive(this.#process);
  };

  /**
   * Re-raises the signal, so that a supervisor sees the real cause. Falls back to exit code 128 + the signal
   * number.
   */
  #terminate(): void {
    const { pid } = this.#process;
    const exit = (): unknown => this.#process.exit(128 + signalNumber(this.#name));
    this.#unlisten();
    // Exit explicitly if this process has PID 1, because the kernel discards unhandled signals for that
    // process.
    if (pid === 1 || !this.#raise()) exit();
    // Any remaining listeners belong to the signal-exit package. Force the exit after a second, because two
    // loaded versions of signal-exit can each wait for the other to exit.
    if (this.#process.listeners(this.#name).length > 0) setTimeout(exit, 1_000);
  }

  /** Returns false if the signal cannot be sent. Windows delivers SIGHUP and SIGBREAK, but cannot send them. */
  #raise(): boolean {
    try {
      this.#process.kill(this.#process.pid, this.#name);
      return true;
    } catch {
      return false;
    }
  }
}
