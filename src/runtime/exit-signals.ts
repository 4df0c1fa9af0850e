/**
 * Stops nodes and hosts when their process gets a signal to end, and then ends the process. If the program has its own handler for
 * that signal, that handler decides when the process ends.
 */

import { RaftError, textOf } from '../core/errors.js';
import { createDebug } from './debug/debug.js';

const debug = createDebug('raftbeat:node');

type Stop = () => Promise<void>;

/** The part of Node's `process` that is used here; browsers have none. */
interface Process {
  readonly pid: number;
  kill(pid: number, signal: string): unknown;
  exit(code: number): unknown;
  on(event: string, listener: (name: string) => unknown): unknown;
  off(event: string, listener: (name: string) => unknown): unknown;
  listeners(signal: string): readonly unknown[];
  getBuiltinModule(name: 'node:os'): { constants: { signals: Readonly<Record<string, number>> } };
  getBuiltinModule(name: 'node:worker_threads'): { isMainThread: boolean };
}

export function ownProcess(): Process | null {
  const { process } = globalThis as { readonly process?: Process };
  return typeof process?.kill === 'function' ? process : null;
}

export class ExitSignals {
  readonly #names: readonly string[];
  readonly #stop: Stop;

  /** @throws RaftError `BAD_OPTION` in a worker thread */
  constructor(names: readonly string[], stop: Stop) {
    if (names.length > 0 && ownProcess()?.getBuiltinModule('node:worker_threads').isMainThread === false)
      throw new RaftError(
        'BAD_OPTION',
        `stopOnSignals: a worker thread cannot receive ${names.join(' or ')}; handle signals in the main thread and tell the worker to call stop()`,
      );
    this.#names = names;
    this.#stop = stop;
  }

  /** Safe to call again. */
  listen(): void {
    for (const name of this.#names) handlerFor(name).add(this.#stop);
  }

  unlisten(): void {
    for (const name of this.#names) handlerFor(name).delete(this.#stop);
  }
}

const HANDLERS = Symbol.for('raftbeat: exits by signal');

/**
 * Returns the one `Exit` of this signal in the process, even if several copies of this package are loaded. Otherwise each copy would
 * take the listener of the other for a handler of the program, and nobody would end the process.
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
    // Many programs end their clean-up by sending the signal again. Process 1 would ignore it without a listener.
    if (this.#stops.size === 0 && !this.#wasSignaled) this.#unlisten();
  }

  #unlisten(): void {
    this.#process.off('removeListener', this.#onListenerRemoved);
    this.#process.off(this.#name, this.#onSignal);
  }

  /** A listener of `process.once` is removed before it is called, and may be called before `#heard`. */
  readonly #onListenerRemoved = (event: string): void => {
    if (event !== this.#name) return;
    this.#lostListener = true;
    queueMicrotask(() => {
      this.#lostListener = false;
    });
  };

  readonly #onSignal = async (): Promise<void> => {
    this.#wasSignaled = true;
    const others = this.#process.listeners(this.#name).length - 1 - signalExitListeners();
    const hasAppHandler = others > 0 || this.#lostListener;
    const stop = (each: Stop): Promise<void> =>
      each().catch((error) => debug('while stopping: %s', textOf(error)));
    await Promise.all([...this.#stops].map(stop));
    if (!hasAppHandler) this.#terminate();
  };

  /**
   * Ends the process by the signal itself, because supervisors look at that. Where that has no effect, it exits with the code of
   * that signal.
   */
  #terminate(): void {
    const { pid } = this.#process;
    const exit = (): unknown =>
      this.#process.exit(
        128 + (this.#process.getBuiltinModule('node:os').constants.signals[this.#name] ?? 0),
      );
    this.#unlisten();
    // The kernel ignores signals that process 1 does not listen to.
    if (pid === 1) exit();
    else this.#process.kill(pid, this.#name);
    // signal-exit still listens. Some of its versions wait for each other, and would never end the process.
    if (this.#process.listeners(this.#name).length > 0) setTimeout(exit, 1_000);
  }
}

/**
 * Returns how many listeners the package signal-exit has on each signal; `proper-lockfile` loads it, for example. They end the process
 * only if nobody else listens, so they are no handlers of the program. Versions 2 and 3 count them in one place, version 4 in another.
 */
function signalExitListeners(): number {
  const { process, [Symbol.for('signal-exit emitter')]: v4Emitter } = globalThis as {
    readonly process?: { readonly __signal_exit_emitter__?: { readonly count: number } };
    readonly [v4Emitter: symbol]: { readonly count: number } | undefined;
  };
  return (process?.__signal_exit_emitter__?.count ?? 0) + (v4Emitter?.count ?? 0);
}
