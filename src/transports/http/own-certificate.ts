// A peer that rejects a client certificate just closes the connection, which looks as if the peer were down.
import { X509Certificate } from 'node:crypto';
import { RaftError } from '../../core/errors.js';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import type { HttpTlsOptions } from './options.js';

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
/** The expiry is polled, because one long timer would miss a clock correction or a suspend. */
const EXPIRY_CHECK_MS = 5_000;

/** The certificate that this node presents to its peers under mutual TLS. */
export class OwnCertificate {
  readonly #expiresAt: Date;
  readonly #isForClients: boolean;

  /** Returns null without mutual TLS, or if it is unknown which certificate is presented. */
  static of(tls: HttpTlsOptions | undefined): OwnCertificate | null {
    const certificate = tls?.requestCert === true ? readCertificate(tls) : null;
    return certificate && new OwnCertificate(certificate);
  }

  private constructor({ validTo, keyUsage }: X509Certificate) {
    this.#expiresAt = new Date(validTo);
    // Without an extended key usage, a certificate is valid for every purpose.
    this.#isForClients = keyUsage?.includes(CLIENT_AUTH) ?? true;
  }

  /** Adds the certificate's present defect, if any, to an `UNREACHABLE` error for the peer `to`. */
  explain(error: unknown, to: string): unknown {
    const defect = this.#defect();
    if (defect === null || !(error instanceof RaftError) || error.code !== 'UNREACHABLE') return error;
    // The defect comes first, because health reports truncate long messages.
    const message = `this node's own TLS certificate ${defect}, so replace it; ${error.message}`;
    return new RaftError('UNREACHABLE', message, { ip: to, cause: error.cause });
  }

  #defect(): string | null {
    if (Date.now() >= this.#expiresAt.getTime()) return `expired at ${this.#expiresAt.toISOString()}`;
    return this.#isForClients ? null : 'is not valid for clients (it lacks clientAuth)';
  }
}

/**
 * Warns once when this node's certificate has expired. Open connections keep working, so nothing else shows the
 * problem before a failover needs new connections. Returns the interval timer, if there is a certificate to watch.
 */
export function watchExpiry(
  tls: HttpTlsOptions | undefined,
  warn: (warning: RaftWarning) => void,
): NodeJS.Timeout | undefined {
  const certificate = readCertificate(tls);
  if (certificate === null) return undefined;
  const expiresAt = new Date(certificate.validTo);
  const timer = setInterval(() => {
    if (Date.now() >= expiresAt.getTime()) {
      clearInterval(timer);
      const message =
        `this node's own TLS certificate expired at ${expiresAt.toISOString()}. Open connections still work, but new ones that use it fail, ` +
        'so the next failover may leave no leader. Renew the certificate, and restart this node';
      warn({ code: 'CERTIFICATE_EXPIRED', message });
    }
  }, EXPIRY_CHECK_MS);
  return timer.unref();
}

/** Returns the certificate that this node presents, or null if that is unknown. */
function readCertificate(tls: HttpTlsOptions | undefined): X509Certificate | null {
  const [pem, ...others] = [tls?.cert].flat();
  if (pem === undefined || others.length > 0 || tls?.pfx !== undefined) return null;
  try {
    return new X509Certificate(pem);
  } catch {
    return null; // Node reports an unreadable certificate when it is used.
  }
}
