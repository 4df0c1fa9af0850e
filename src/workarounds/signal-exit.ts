/**
 * Returns how many of each signal's listeners were added by signal-exit, a dependency of packages such as
 * `proper-lockfile`. Those listeners end the process only if the signal has no other listener, so they do not
 * count as application handlers.
 *
 * This reads two private counters of signal-exit: versions 2 and 3 share one counter, and version 4 has its
 * own. If signal-exit changes these counters, a process may stay alive after a signal.
 */
export function signalExitListeners(): number {
  const { process, [Symbol.for('signal-exit emitter')]: v4Emitter } = globalThis as {
    readonly process?: { readonly __signal_exit_emitter__?: { readonly count: number } };
    readonly [v4Emitter: symbol]: { readonly count: number } | undefined;
  };
  return (process?.__signal_exit_emitter__?.count ?? 0) + (v4Emitter?.count ?? 0);
}
