import type { EventEmitter } from 'eventemitter3';
import { Emitter } from '../core/emitter.ts';
import { checkOption, RaftError } from '../core/errors.ts';
import { findMember } from '../core/node-id.ts';
import { systemClock } from '../runtime/clock.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import type { WaitOptions } from '../runtime/jobs/job-runner.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { reasonOf } from '../runtime/reason.ts';
import { StderrFallback } from '../runtime/reporting/stderr-fallback.ts';
import { Waiters } from '../runtime/waiters.ts';
import { createDebug } from '../workarounds/esbuild/debug.ts';
import { checkFound, type Find, type FoundPeer } from './find.ts';

const debug = createDebug('raftbeat:discovery');
/** The delay between a change notification and the lookup, which gives the change time to complete. */
const DEBOUNCE_MS = 20;
/** How long discovery may make no progress before it warns. Shorter delays are normal while peers start. */
export const STALLED_AFTER_MS = 30_000;
/** The shortest time between two printed errors while lookups keep failing. Their text may differ each time. */
const REPRINT_AFTER_MS = 60_000;

/** Options for {@link Discovery}. */
export interface DiscoveryOptions {
  /** The lookup function: {@link byAddress}, {@link bySrv}, {@link byFile}, or your own. */
  readonly find: Find;
  /**
   * The interval between lookups in ms, an integer of at least 10. Sources that watch for changes, such as
   * {@link byFile}, also trigger a lookup on each change.
   *
   * @default 5_000
   */
  readonly refreshMs?: number;
}

/**
 * Events of {@link Discovery}. Errors and warnings without a listener are printed to stderr. While lookups
 * keep failing, only a changed error is printed, at most once a minute.
 */
export interface DiscoveryEvents {
  /** The peers or their addresses have changed. */
  found: (peers: readonly FoundPeer[]) => void;
  /** A lookup failed. The previous result remains in use. */
  error: (error: RaftError) => void;
  /**
   * Emitted with the code `DISCOVERY_STALLED` if all peers have disappeared, or if a lookup or a `members()`
   * call has been pending for 30 s.
   */
  warning: (warning: RaftWarning) => void;
}

/**
 * Periodically looks up the ids and addresses of a cluster's nodes. A failed or empty lookup leaves the
 * previous result in use.
 */
export class Discovery extends Emitter<DiscoveryEvents> {
  readonly #find: Find;
  readonly #refreshMs: number;
  readonly #lookups = new Waiters<readonly FoundPeer[]>();
  readonly #stderr = new StderrFallback('discovery', systemClock);
  readonly #unwatch: () => void;
  #peers: readonly FoundPeer[] = [];
  /** The function that cancels the timer for the next lookup, or null while a lookup is running. */
  #cancelTimer: (() => void) | null = null;
  #changedDuringLookup = false;
  /** The last lookup error that was printed, or null if a lookup has succeeded since. */
  #printedFailure: { readonly message: string; readonly at: number } | null = null;
  #wasEmpty = true;
  #isClosed = false;

  /** Starts the first lookup immediately. @throws RaftError `BAD_OPTION` */
  constructor(options: DiscoveryOptions) {
    super();
    checkUnknownOptions('Discovery', options, ['find', 'refreshMs']);
    const { find, refreshMs = 5_000 } = options;
    checkOption('find', typeof find === 'function', 'a function', find);
    const isInterval = Number.isSafeInteger(refreshMs) && refreshMs >= 10;
    checkOption('refreshMs', isInterval, 'an integer of at least 10', refreshMs);
    this.#find = find;
    this.#refreshMs = refreshMs;
    this.#unwatch = find.watch?.(() => this.#onChange()) ?? (() => {});
    void this.#lookUp();
  }

  /** The latest known peers, sorted by `ip`. */
  get peers(): readonly FoundPeer[] {
    return this.#peers;
  }

  /**
   * Returns the current address of `ip`, or an empty string if it is unknown. The function is bound, so you
   * can pass it directly as a transport's `address` option.
   */
  readonly address = (ip: string): string => findMember(this.#peers, ip)?.address ?? '';

  /**
   * Resolves with the node ids as soon as a lookup finds exactly `count` peers. Use it for the `members`
   * option of a new cluster, where every node must start with the same list.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the discovery is closed
   */
  async members(count: number, options: WaitOptions = {}): Promise<readonly string[]> {
    checkUnknownOptions('members', options, ['signal']);
    const { signal } = options;
    let peers = this.#peers;
    const ids = (): readonly string[] => peers.map(({ ip }) => ip);
    const stalled = this.#warnLater(
      () => `still waiting for exactly ${count} peers; found ${peers.length}: ${JSON.stringify(ids())}`,
    );
    try {
      while (peers.length !== count) peers = await this.nextLook({ signal });
      return ids();
    } finally {
      clearTimeout(stalled);
    }
  }

  /**
   * Resolves with the known peers after the next lookup, even if nothing has changed.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the discovery is closed
   */
  async nextLook({
    signal,
  }: {
    readonly signal?: AbortSignal | undefined;
  } = {}): Promise<readonly FoundPeer[]> {
    if (this.#isClosed) throw closedError();
    return this.#lookups.next(signal);
  }

  /** Stops the lookups, which otherwise keep the process alive. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#unwatch();
    this.#cancelTimer?.();
    this.#lookups.rejectAll(closedError());
    this.#stderr.flush();
  }

  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  #onChange(): void {
    if (this.#cancelTimer === null) this.#changedDuringLookup = true;
    else this.#scheduleLookup(DEBOUNCE_MS);
  }

  #scheduleLookup(ms: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = systemClock.setTimer(() => void this.#lookUp(), ms);
  }

  async #lookUp(): Promise<void> {
    this.#cancelTimer = null;
    this.#changedDuringLookup = false;
    const stalled = this.#warnLater(() => `a peer lookup has not finished after ${STALLED_AFTER_MS} ms`);
    try {
      this.#update((await this.#find()).map(checkFound));
      this.#printedFailure = null;
    } catch (cause) {
      this.#report(
        'error',
        new RaftError('UNREACHABLE', `peer lookup failed: ${reasonOf(cause)}`, { cause }),
      );
    }
    clearTimeout(stalled);
    if (this.#isClosed) return;
    this.#lookups.resolveAll(this.#peers);
    this.#scheduleLookup(this.#changedDuringLookup ? DEBOUNCE_MS : this.#refreshMs);
  }

  #update(peers: readonly FoundPeer[]): void {
    const sorted = peers.toSorted((a, b) => (a.ip < b.ip ? -1 : 1));
    const duplicate = sorted.find(({ ip }, index) => ip === sorted[index + 1]?.ip);
    if (duplicate !== undefined) throw new RaftError('DUPLICATE_PEER', `duplicate node id "${duplicate.ip}"`);
    const isEmpty = peers.length === 0;
    if (isEmpty && !this.#wasEmpty) this.#warn('a lookup found no peers; keeping the previous result');
    this.#wasEmpty = isEmpty;
    if (this.#isClosed || isEmpty || JSON.stringify(sorted) === JSON.stringify(this.#peers)) return;
    this.#peers = sorted;
    this.emit('found', this.#peers);
  }

  #warnLater(describe: () => string): NodeJS.Timeout {
    return setTimeout(() => this.#warn(describe()), STALLED_AFTER_MS).unref();
  }

  #warn(message: string): void {
    this.#report('warning', { code: 'DISCOVERY_STALLED', message });
  }

  #report(event: 'error' | 'warning', problem: RaftError | RaftWarning): void {
    debug('%s', problem.message);
    if (!this.#isClosed) this.emit(event, problem as never);
  }

  /**
   * Emits an event. An error or warning that has no listener is printed to stderr. This also applies to the
   * error that is emitted when a `found` listener fails.
   */
  override emit<Name extends keyof DiscoveryEvents>(
    name: Name,
    ...args: Parameters<EventEmitter.EventListener<DiscoveryEvents, Name>>
  ): boolean {
    const hasListener = super.emit(name, ...args);
    if (!hasListener && name !== 'found') this.#print(name, args[0] as RaftError | RaftWarning);
    return hasListener;
  }

  #print(event: 'error' | 'warning', problem: RaftError | RaftWarning): void {
    if (problem.code === 'UNREACHABLE') {
      const [last, now] = [this.#printedFailure, systemClock.now()];
      if (last !== null && (problem.message === last.message || now < last.at + REPRINT_AFTER_MS)) return;
      this.#printedFailure = { message: problem.message, at: now };
    }
    this.#stderr.print(event, problem);
  }
}

function closedError(): RaftError {
  return new RaftError('NOT_RUNNING', 'discovery is closed');
}
