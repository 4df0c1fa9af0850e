import type { NacosDatum, NacosValue } from '../../core/nacos/messages.ts';
import type { RejectionThrottle } from '../../runtime/rejection-throttle.ts';
import type { NacosRegistry } from './registry.ts';

/** A local change to a Nacos datum; `datum` is null for a removal. */
export interface NacosChange {
  readonly key: string;
  readonly datum: NacosDatum | null;
}

/**
 * The data that a node with `rules: 'nacos'` shares with Nacos servers. Only Nacos's guarantees apply: a
 * value is visible before a quorum has it, and a failover can lose acknowledged writes.
 */
export class NacosData {
  readonly #registry: () => NacosRegistry;
  readonly #throttle: RejectionThrottle['run'];

  /** @param registry returns the running node's registry, or throws if the node is stopped */
  constructor(registry: () => NacosRegistry, throttle: RejectionThrottle['run'] = (call) => call()) {
    this.#registry = registry;
    this.#throttle = throttle;
  }

  /**
   * Sets `key`, and resolves once a quorum has acknowledged it. A follower forwards the call to the leader,
   * which runs one write at a time. For up to 5 s after an election, the call can time out, because followers
   * reject a leader's writes until its first heartbeat.
   *
   * A service gets its key's namespace, and must not have another name or namespace. If it omits the cluster of a
   * persistent instance, that cluster is added with default settings. Await an instance list's publish first.
   *
   * @param key a Nacos key for service metadata or an instance list, without `,`, `%` or `+`, and of at most
   *   about 3,500 characters when URL-encoded
   * @param value a JSON object in the shape that Nacos expects for the key
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `NOT_LEADER`, `BUSY`, `UNKNOWN_PEER`, `NOT_RUNNING` or
   *   `UNSUPPORTED` if the write was not accepted; `TIMEOUT` (no quorum within 5 s) or `UNREACHABLE` if the
   *   outcome is unknown
   */
  async publish(key: string, value: NacosValue): Promise<void> {
    await this.#throttle(() => this.#registry().publishOwn({ key, value }));
  }

  /**
   * Removes `key`. Resolves once the leader has removed it, without waiting for the followers.
   *
   * @throws RaftError with the same codes as `publish`
   */
  async remove(key: string): Promise<void> {
    await this.#throttle(() => this.#registry().remove({ key }));
  }

  /**
   * Returns the local datum for `key`, or null.
   *
   * @throws RaftError `NOT_RUNNING`, `UNSUPPORTED`
   */
  get(key: string): NacosDatum | null {
    return this.#registry().datums.get(key);
  }

  /**
   * Returns all local keys, sorted.
   *
   * @throws RaftError `NOT_RUNNING`, `UNSUPPORTED`
   */
  keys(): readonly string[] {
    return [...this.#registry().datums.keys()].sort();
  }
}
