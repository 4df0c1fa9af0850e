import { setTimeout as sleep } from 'node:timers/promises';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import type { DedicatedRecord, RecordCallOptions, SharedRecord } from '../record.js';
import { type ApiReply, type LeaseAddress, LeaseApi } from './api.js';
import { errorOf, foreignHolderWarning, isDenied } from './errors.js';
import { foreignEntry, type Lease, newLease, readValue, withValue } from './lease.js';

/** How often a swap is repeated while only other fields of the Lease change. */
const MAX_ATTEMPTS = 5;
const MAX_RETRY_AFTER_MS = 30_000;
/** A server that has just restarted denies requests until it has loaded its roles. */
const DENIAL_GRACE_MS = 2_000;
const DENIAL_RETRY_MS = 200;

/** A record in one Lease. The server's `resourceVersion` check makes each swap atomic. */
export class LeaseRecord implements SharedRecord {
  readonly #address: LeaseAddress;
  readonly #api: LeaseApi;
  /** The last version seen, so that a renewal takes one request. */
  #lease: Lease;
  #readsPausedUntil = 0;

  constructor(address: LeaseAddress) {
    this.#address = address;
    this.#api = new LeaseApi(address);
    this.#lease = newLease(address.name);
  }

  /** Only reads obey `Retry-After`. A leader that delayed its renewals would lose its lease in a brief overload. */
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
      // Someone may only have edited a label.
      lease = this.#remember(await this.#api.get(signal));
    }
    return false;
  }

  /** Its reads first check the permissions. Otherwise a replica that lacks `update` would find out only when the leader is gone. */
  dedicated(warn?: (warning: RaftWarning) => void): DedicatedRecord {
    const record = new LeaseRecord(this.#address);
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
      close: () => record.#api.close(),
    };
  }

  async #checkAccess({ signal, timeoutMs = Infinity }: RecordCallOptions): Promise<void> {
    const deadline = performance.now() + Math.min(DENIAL_GRACE_MS, timeoutMs / 2);
    for (;;) {
      // Authorization precedes validation, so a blank Lease will do. The server requires `create` only if there is no Lease yet.
      const write = await this.#api.put(newLease(this.#address.name), signal, { isDryRun: true });
      const reply = isDenied(write) ? write : await this.#api.get(signal);
      if (!isDenied(reply)) return;
      if (performance.now() + DENIAL_RETRY_MS > deadline) throw errorOf(reply, this.#address);
      await sleep(DENIAL_RETRY_MS, undefined, { signal });
    }
  }

  /** @throws unless the reply holds the Lease, or says that there is none */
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

/** A 422 about `resourceVersion` answers an attempt to create a Lease that exists. */
function isConflict({ status, body }: ApiReply): boolean {
  return status === 409 || (status === 422 && /resourceVersion/.test(body.message ?? ''));
}
