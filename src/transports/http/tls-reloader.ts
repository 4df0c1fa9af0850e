import { randomBytes } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { checkCredentials, credentialsOf } from './credentials.ts';
import type { HttpTlsOptions } from './options.ts';

const RELOAD_MS = 5_000;
/** A single failure is normal, because a key and its certificate are not replaced at the same instant. */
const FAILURES_TO_WARN = 3;
const TICKET_KEY_BYTES = 48;
/** An error can quote a PEM file, and Node's type errors quote the value that they received. */
const QUOTED_INPUT = /(?:-----BEGIN|\. Received ).*/s;

/** The state from one start to the next stop. */
interface Polling {
  readonly onChange: (options: SecureContextOptions) => void;
  readonly warn: (warning: RaftWarning) => void;
  readonly timer: NodeJS.Timeout;
  failures: number;
}

/** Polls `tls.reloadCallback`, and keeps its latest valid result across restarts. */
export class TlsReloader {
  /** A copy of the user's options, which each reload updates. Clients read it for every connection. */
  readonly options: HttpTlsOptions;
  readonly #source: HttpTlsOptions;
  #polling: Polling | null = null;
  #isCalling = false;

  /** Returns null if there is no callback. */
  static of(tls: HttpTlsOptions | undefined): TlsReloader | null {
    return typeof tls?.reloadCallback === 'function' ? new TlsReloader(tls) : null;
  }

  private constructor(tls: HttpTlsOptions) {
    this.#source = tls;
    this.options = { ...tls, ...credentialsOf(tls) };
  }

  /** @param onChange receives the complete options, because `setSecureContext` resets the omitted ones */
  start(onChange: Polling['onChange'], warn: Polling['warn']): void {
    const timer = setInterval(() => void this.#reload(polling), RELOAD_MS).unref();
    const polling: Polling = { onChange, warn, timer, failures: 0 };
    this.#polling = polling;
    void this.#reload(polling);
  }

  stop(): void {
    clearInterval(this.#polling?.timer);
    this.#polling = null;
  }

  async #reload(polling: Polling): Promise<void> {
    if (this.#isCalling) return this.#onFailure(polling, 'its last call is still pending');
    this.#isCalling = true;
    try {
      const result = await this.#source.reloadCallback?.();
      if (this.#polling === polling) this.#apply(polling, credentialsOf(result));
      polling.failures = 0;
    } catch (error) {
      if (this.#polling === polling) this.#onFailure(polling, reasonOf(error).replace(QUOTED_INPUT, ''));
    } finally {
      this.#isCalling = false;
    }
  }

  #apply({ onChange }: Polling, changes: SecureContextOptions): void {
    if (Object.keys(changes).length === 0)
      throw new Error('it returned none of key, cert, ca, crl, pfx and passphrase');
    const next = { ...this.options, ...changes };
    if (isDeepStrictEqual(next, this.options)) return;
    checkCredentials(this.options, changes);
    // A resumed session is not verified again, so an old ticket would admit a client whose CA was removed.
    next.ticketKeys = randomBytes(TICKET_KEY_BYTES);
    onChange(next);
    Object.assign(this.options, next);
  }

  #onFailure(polling: Polling, reason: string): void {
    if (++polling.failures !== FAILURES_TO_WARN) return;
    polling.warn({
      code: 'CERTIFICATE_NOT_RELOADED',
      message: `tls.reloadCallback keeps failing: ${reason}. This node keeps its previous certificate and CAs, so fix the cause before they expire`,
    });
  }
}
