// A peer that rejects a client certificate just closes the connection, which looks as if the peer were down.
import { X509Certificate } from 'node:crypto';
import { RaftError } from '../../core/errors.js';
import type { HttpTlsOptions } from './options.js';

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/** The certificate that this node presents to its peers under mutual TLS. */
export class OwnCertificate {
  readonly #expiresAt: Date;
  readonly #isForClients: boolean;

  /** Returns null without mutual TLS, or if it is unknown which certificate is presented. */
  static of(tls: HttpTlsOptions | undefined): OwnCertificate | null {
    if (tls?.requestCert !== true || tls.pfx !== undefined) return null;
    const [pem, ...others] = [tls.cert].flat();
    if (pem === undefined || others.length > 0) return null;
    try {
      return new OwnCertificate(new X509Certificate(pem));
    } catch {
      return null; // Node reports an unreadable certificate when it is used.
    }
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
