import type { X509Certificate } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import { RaftError } from '../../core/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { hasExpired, isForClients, readCertificate } from './credentials.ts';
import type { HttpTlsOptions } from './options.ts';

/** The expiry is polled, because one long timer would miss a clock correction or a suspend. */
const EXPIRY_CHECK_MS = 5_000;

const REMEDIES = {
  current:
    'Renew the certificate. Unless tls.reloadCallback or your own code loads it, also restart this node',
  ownServer:
    "The transport's server has not loaded the renewed certificate. Restart this node, and consider tls.reloadCallback",
  sharedServer:
    'Your server has not loaded the renewed certificate. Call server.setSecureContext() with its complete options',
} as const;

/** The server that receives this node's requests. */
export interface ServedTls {
  readonly kind: 'ownServer' | 'sharedServer';
  /** The server itself, because `setSecureContext` keeps `cert` and `pfx` in its fields. */
  readonly options: SecureContextOptions;
}

interface Expiry {
  readonly at: string;
  readonly remedy: string;
}

/** Judges the certificate that this node presents: the current `tls.cert`, or an earlier one that its server has kept. */
export class OwnCertificate {
  #tls: HttpTlsOptions = {};
  #server: ServedTls | undefined;
  #current: X509Certificate | null = null;
  /** The server's certificate, if `tls` has had it too. Any other one may not be meant for peers. */
  #served: X509Certificate | null = null;
  #timer: NodeJS.Timeout | undefined;

  /**
   * Warns once for each certificate that expires. Open connections keep working, so nothing else shows the problem
   * before a failover needs new connections.
   */
  start(tls: HttpTlsOptions, server: ServedTls | undefined, warn: (warning: RaftWarning) => void): void {
    this.#tls = tls;
    this.#server = server;
    this.#refresh();
    let reported: string | undefined;
    this.#timer = setInterval(() => {
      this.#refresh();
      const expiry = this.#expiry();
      if (expiry === null || expiry.at === reported) return;
      reported = expiry.at;
      const message =
        `this node's own TLS certificate expired at ${expiry.at}. Open connections still work, but new ones that use it fail, ` +
        `so the next failover may leave no leader. ${expiry.remedy}`;
      warn({ code: 'CERTIFICATE_EXPIRED', message });
    }, EXPIRY_CHECK_MS).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#server = undefined;
  }

  /**
   * Under mutual TLS, adds the certificate's present defect to an `UNREACHABLE` error for the peer `to`. A peer
   * that rejects a client certificate just closes the connection, which looks as if the peer were down.
   */
  explain(error: unknown, to: string): unknown {
    if (this.#tls.requestCert !== true || !(error instanceof RaftError) || error.code !== 'UNREACHABLE')
      return error;
    this.#refresh();
    const defect = this.#defect();
    if (defect === null) return error;
    // The defect comes first, because health reports truncate long messages.
    const message = `this node's own TLS certificate ${defect}, so replace it; ${error.message}`;
    return new RaftError('UNREACHABLE', message, { ip: to, cause: error.cause });
  }

  #refresh(): void {
    try {
      this.#current = readCertificate(this.#tls);
    } catch {
      // A getter may throw while its file is being replaced, so the last known certificate stays.
    }
    const served = readCertificate(this.#server?.options ?? {});
    const isKnown = [this.#current, this.#served].some(
      (known) => known?.fingerprint256 === served?.fingerprint256,
    );
    this.#served = isKnown ? served : null;
  }

  #expiry(): Expiry | null {
    return (
      expiryOf(this.#current, 'current') ?? (this.#server ? expiryOf(this.#served, this.#server.kind) : null)
    );
  }

  #defect(): string | null {
    const expiry = this.#expiry();
    if (expiry !== null) return `expired at ${expiry.at}`;
    if (this.#current === null || isForClients(this.#current)) return null;
    return 'is not valid for clients (it lacks clientAuth)';
  }
}

function expiryOf(certificate: X509Certificate | null, holder: keyof typeof REMEDIES): Expiry | null {
  if (certificate === null || !hasExpired(certificate)) return null;
  return { at: new Date(certificate.validTo).toISOString(), remedy: REMEDIES[holder] };
}
