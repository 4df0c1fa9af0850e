import { Emitter } from '../core/emitter.js';
import { checkOption, RaftError, textOf } from '../core/errors.js';
import { createDebug } from '../runtime/debug/debug.js';
import type { WaitOptions } from '../runtime/jobs/job-runner.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';
import { Waiters } from '../runtime/waiters.js';
import { checkFound, type Find, type FoundPeer } from './find.js';

const debug = createDebug('raftbeat:discovery');
/** How long to wait after a change before looking, in ms, because it may still be going on. */
const SETTLE_MS = 20;

/** The options of a {@link Discovery}. */
export interface DiscoveryOptions {
  /** Where to look for peers: {@link byAddress}, {@link bySrv}, {@link byFile}, or your own function. */
  readonly find: Find;
  /**
   * How often to look again, in ms: an integer from 10. If `find` watches for changes, as that of a file does, those are found at once.
   *
   * @default 5_000
   */
  readonly refreshMs?: number;
}

/** The events of a {@link Discovery}. */
export interface DiscoveryEvents {
  /** The peers or their addresses have changed. */
  found: (peers: readonly FoundPeer[]) => void;
  /** A look failed. The peers that were found before stay. */
  error: (error: RaftError) => void;
}

/**
 * Looks for the peers of a cluster again and again: who they are, and where they can be reached. A look that fails, or finds nobody, changes
 * nothing: the peers that were found before stay.
 */
export class Discovery extends Emitter<DiscoveryEvents> {
  readonly #find: Find;
  readonly #refreshMs: number;
  readonly #looked = new Waiters<readonly FoundPeer[]>();
  #peers: readonly FoundPeer[] = [];
  /** Null during a look. */
  #timer: NodeJS.Timeout | null = null;
  /** Whether something changed during the look. */
  #isStale = false;
  #isClosed = false;
  readonly #unwatch: () => void;

  /** Begins to look at once. @throws RaftError `BAD_OPTION` */
  constructor({ find, refreshMs = 5_000, ...unknown }: DiscoveryOptions) {
    super();
    checkUnknownOptions('Discovery', unknown);
    checkOption('find', typeof find === 'function', 'a function', find);
    const isWait = Number.isSafeInteger(refreshMs) && refreshMs >= 10;
    checkOption('refreshMs', isWait, 'an integer from 10', refreshMs);
    this.#find = find;
    this.#refreshMs = refreshMs;
    this.#unwatch = find.watch?.(() => this.#changed()) ?? (() => {});
    void this.#look();
  }

  /** The peers that were found last, sorted by `ip`. */
  get peers(): readonly FoundPeer[] {
    return this.#peers;
  }

  /**
   * Returns where `ip` was found last, or an empty text, which is no address, if it was never found. Pass it to a transport as the option
   * `address`; it needs no `this`.
   */
  readonly address = (ip: string): string => this.#peers.find((peer) => peer.ip === ip)?.address ?? '';

  /**
   * Resolves with the names of all peers as soon as exactly `count` are found. Use it for the option `members` of a new cluster, which must
   * be the same on all peers: otherwise they would begin with different lists.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the discovery is closed meanwhile
   */
  async members(count: number, { signal }: WaitOptions = {}): Promise<readonly string[]> {
    let peers = this.#peers;
    while (peers.length !== count) peers = await this.nextLook({ signal });
    return peers.map(({ ip }) => ip);
  }

  /**
   * Resolves with the known peers after the next look, whether or not something has changed.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the discovery is closed
   */
  async nextLook({
    signal,
  }: {
    readonly signal?: AbortSignal | undefined;
  } = {}): Promise<readonly FoundPeer[]> {
    if (this.#isClosed) throw closed();
    return this.#looked.next(signal);
  }

  /** Stops looking. Until then the discovery keeps the process running. Safe to call again. */
  close(): void {
    this.#isClosed = true;
    this.#unwatch();
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#looked.rejectAll(closed());
  }

  /** Closes it at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  #changed(): void {
    if (this.#timer === null) this.#isStale = true;
    else this.#lookIn(SETTLE_MS);
  }

  #lookIn(ms: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#look(), ms);
  }

  async #look(): Promise<void> {
    this.#timer = null;
    this.#isStale = false;
    try {
      this.#found((await this.#find()).map(checkFound));
    } catch (cause) {
      debug('%s', textOf(cause));
      this.emit('error', new RaftError('UNREACHABLE', `no peers were found: ${textOf(cause)}`, { cause }));
    }
    if (this.#isClosed) return;
    this.#looked.resolveAll(this.#peers);
    this.#lookIn(this.#isStale ? SETTLE_MS : this.#refreshMs);
  }

  #found(peers: readonly FoundPeer[]): void {
    if (new Set(peers.map(({ ip }) => ip)).size < peers.length)
      throw new RaftError('DUPLICATE_PEER', 'two peers have the same identity');
    const sorted = peers.toSorted((a, b) => (a.ip < b.ip ? -1 : 1));
    const isSame = JSON.stringify(sorted) === JSON.stringify(this.#peers);
    if (this.#isClosed || peers.length === 0 || isSame) return;
    this.#peers = sorted;
    this.emit('found', this.#peers);
  }
}

function closed(): RaftError {
  return new RaftError('NOT_RUNNING', 'this discovery was closed');
}
