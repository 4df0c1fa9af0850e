import { setTimeout as sleep } from 'node:timers/promises';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { ConnectionOwner, type ConnectionRunner } from '../connections/connection-owner.ts';
import { SelfClosingOwner } from '../connections/self-closing-owner.ts';
import type { DedicatedRecord, RecordCallOptions, SharedRecord } from '../record.ts';
import { type ApiReply, connectorFor, type LeaseAddress, LeaseApi } from './api.ts';
import type { Connection } from './connection.ts';
import { errorOf, foreignHolderWarning, isDenied } from './errors.ts';
import { foreignEntry, type Lease, MAX_VALUE_BYTES, newLease, readValue, withValue } from './lease.ts';

/**
 * The maximum number of attempts per swap. A swap is retried if it conflicts with a change to another field
 * of the Lease.
 */
const MAX_ATTEMPTS = 5;
const MAX_RETRY_AFTER_MS = 30_000;
/**
 * How long a denied request is retried. An API server that has just restarted denies requests until it has
 * loaded its roles.
 */
const DENIAL_GRACE_MS = 2_000;
const DENIAL_RETRY_MS = 200;

/**
 * A shared record that is stored in one Kubernetes Lease. The server's `resourceVersion` check makes each
 * swap atomic.
 */
export class KubernetesRecord implements SharedRecord {
  readonly maxBytes: number = MAX_VALUE_BYTES;
  readonly #address: LeaseAddress;
  readonly #api: LeaseApi;
  /** The most recently seen version of the Lease. It is cached so that a renewal takes only one request. */
  #lease: Lease;
  #readsPausedUntil = 0;

  constructor(
    address: LeaseAddress,
    connection: ConnectionRunner<Connection> = new SelfClosingOwner(connectorFor(address)),
  ) {
    this.#address = address;
    this.#api = new LeaseApi(address, connection);
    this.#lease = newLease(address.name);
  }

  /**
   * Reads the value from the Lease. Reads obey the `Retry-After` header, but swaps do not: a leader that
   * delayed its renewals would lose its lease during a brief overload.
   */
  async read({ signal }: RecordCallOptions): Promise<string | null> {
    const pausedMs = Math.ceil(this.#readsPausedUntil - performance.now());
    if (pausedMs > 0)
      throw new Error(`the API server is overloaded, and asked to wait another ${pausedMs} ms`);
    const reply = await this.#api.get(signal);
    this.#readsPausedUntil = performance.now() + Math.min(reply.retryAfterMs, MAX_RETRY_AFTER_MS);
    return readValue(this.#remember(reply));
  }

  async swap(expected: string | null, next: string, { signal }: RecordCallOptions): Promise<boolean> {
    let lease =
      readValue(this.#lease) === expected ? this.#lease : this.#remember(await this.#api.get(signal));
    for (let attempt = 1; readValue(lease) === expected; attempt++) {
      const reply = await this.#api.put(withValue(lease, next), signal);
      if (isSuccess(reply)) {
        this.#remember(reply);
        return true;
      }
      if (!isConflict(reply) || attempt === MAX_ATTEMPTS) throw errorOf(reply, this.#address);
      // Read again and retry if the value is unchanged: the conflict may come from an unrelated edit, such as
      // a new label.
      lease = this.#remember(await this.#api.get(signal));
    }
    return false;
  }

  /**
   * Returns a `SharedRecord` that checks the permissions before its first read. Otherwise a missing `update`
   * permission would go unnoticed until the leader is gone and this replica tries to take over.
   */
  dedicated(warn?: (warning: RaftWarning) => void): DedicatedRecord {
    const owner = new ConnectionOwner(connectorFor(this.#address), warn);
    const record = new KubernetesRecord(this.#address, owner);
    let isChecked = false;
    let foreignHolder: string | undefined;
    return {
      read: async (options) => {
        if (!isChecked) await record.#checkAccess(options);
        isChecked = true;
        const value = await record.read(options);
        const foreign = foreignEntry(record.#lease);
        if (foreign !== null && foreign.label !== foreignHolder)
          warn?.(foreignHolderWarning(foreign, this.#address));
        foreignHolder = foreign?.label;
        return value;
      },
      swap: (expected, next, options) => record.swap(expected, next, options),
      close: () => owner.close(),
    };
  }

  async #checkAccess({ signal, timeoutMs = Infinity }: RecordCallOptions): Promise<void> {
    const deadline = performance.now() + Math.min(DENIAL_GRACE_MS, timeoutMs / 2);
    for (;;) {
      // Check write permission with a dry-run PUT. The request can carry a blank Lease, because the API
      // server checks permissions before it validates the body. The server requires the `create` permission
      // only if the Lease does not exist yet.
      const write = await this.#api.put(newLease(this.#address.name), signal, { isDryRun: true });
      const reply = isDenied(write) ? write : await this.#api.get(signal);
      if (!isDenied(reply)) return;
      if (performance.now() + DENIAL_RETRY_MS > deadline) throw errorOf(reply, this.#address);
      await sleep(DENIAL_RETRY_MS, undefined, { signal });
    }
  }

  /**
   * Caches and returns the Lease in the reply. If the reply says that the Lease does not exist, uses a blank
   * Lease instead. Throws for any other reply.
   */
  #remember(reply: ApiReply): Lease {
    if (isSuccess(reply)) this.#lease = reply.body as Lease;
    else if (reply.status === 404 && reply.body.reason === 'NotFound')
      this.#lease = newLease(this.#address.name);
    else throw errorOf(reply, this.#address);
    return this.#lease;
  }
}

function isSuccess({ status, body }: ApiReply): boolean {
  return (status === 200 || status === 201) && 'metadata' in body;
}

/**
 * Whether the reply reports a conflicting write. The status is usually 409. For an attempt to create a Lease
 * that already exists, the server instead sends a 422 error that mentions `resourceVersion`.
 */
function isConflict({ status, body }: ApiReply): boolean {
  return status === 409 || (status === 422 && /resourceVersion/.test(body.message ?? ''));
}
