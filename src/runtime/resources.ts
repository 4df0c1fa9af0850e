import type { RaftError } from '../core/errors.ts';
import { type BusLink, findBusLink, type StartCallbacks } from './health/bus-link.ts';
import { monitorThreadPool } from './health/thread-pool.ts';
import type { RaftWarning } from './health/warnings.ts';
import { closeAll } from './lifecycle.ts';
import type { ResolvedRuntimeOptions } from './options/options.ts';
import { stopTransport } from './stop-transport.ts';
import type { StoreWatch } from './store/store-watch.ts';
import { adoptVoters, type StoredVoters } from './store/stored-voters.ts';
import type { Receive } from './transport.ts';

/** What the stores of nodes and hosts have in common. */
interface Store<Loaded> {
  readonly durable: boolean;
  readonly internalVoters?: StoredVoters | undefined;
  open(ip: string, lost: (error: RaftError) => void): Promise<Loaded>;
  close(): Promise<void>;
}

interface Options<Loaded> extends Pick<ResolvedRuntimeOptions, 'ip' | 'clock' | 'timing' | 'transport'> {
  readonly store: Store<Loaded>;
}

/** The node or host that the resources belong to. */
export interface ResourceOwner {
  readonly warn: (warning: RaftWarning) => void;
  readonly emitError: (error: RaftError) => void;
  /** Called if another process takes the store over. */
  readonly failed: (error: RaftError) => void;
  /** Whether the transport limits its own calls, as that of a replica does. Its `stop()` then needs no warning. */
  readonly hasInternalTransport?: boolean;
}

/** Opens and closes the store and the transport of a node or host, and warns if they are slow. */
export class Resources<Loaded> {
  readonly #options: Options<Loaded>;
  readonly #watch: StoreWatch;
  readonly #owner: ResourceOwner;
  #stopPoolMonitor: () => void = () => {};

  constructor(options: Options<Loaded>, watch: StoreWatch, owner: ResourceOwner) {
    this.#options = options;
    this.#watch = watch;
    this.#owner = owner;
  }

  /**
   * Opens the store, and checks the members against its voters.
   *
   * @param read converts what the store has loaded. It may throw, because a custom store can return anything
   */
  openStore<T>(
    membership: Omit<Parameters<typeof adoptVoters>[1], 'ip'>,
    read: (loaded: Loaded) => T,
  ): Promise<T> {
    const { ip, store } = this.#options;
    return this.#watch.track('open', async () => {
      this.#stopPoolMonitor = monitorThreadPool(this.#options, this.#owner.warn);
      try {
        const loaded = await store.open(ip, this.#owner.failed);
        await adoptVoters(store, { ip, ...membership });
        return read(loaded);
      } catch (error) {
        this.#stopPoolMonitor();
        throw error;
      }
    });
  }

  /** Starts the transport. Resolves with its link to a message broker, if it has one. */
  async startTransport(receive: Receive): Promise<BusLink | undefined> {
    const { ip, transport } = this.#options;
    const { emitError, warn } = this.#owner;
    // `findBusLink` recognizes a start by its callbacks, so each start needs new ones.
    const callbacks: StartCallbacks = [receive, (error) => emitError(error), (warning) => warn(warning)];
    await transport.start(ip, ...callbacks);
    return findBusLink(transport, callbacks);
  }

  /** Call this when a shutdown begins. It warns if the store keeps that shutdown waiting. */
  onStopping(): void {
    this.#watch.onStopping((message) => this.#owner.warn({ code: 'STOP_DELAYED', message }));
  }

  /**
   * Closes everything, even if a part fails.
   *
   * @param closeStores for an owner that has more to close than its store
   * @throws the first error
   */
  async close(
    closeStores: readonly (() => Promise<void> | undefined)[] = [() => this.#options.store.close()],
  ): Promise<void> {
    this.#stopPoolMonitor();
    const { warn, hasInternalTransport = false } = this.#owner;
    await closeAll(
      () => (hasInternalTransport ? this.#options.transport.stop() : stopTransport(this.#options, warn)),
      ...closeStores.map((close) => () => this.#watch.track('close', close)),
    ).finally(() => this.#watch.onClosed());
  }
}
