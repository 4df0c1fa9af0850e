import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import mysql from 'mysql2';

/**
 * Makes `ssl.verifyIdentity` check the certificate against `host` even if that is an IP address. Recent
 * versions of mysql2 do not pass an address to `tls.connect()`, which then uses the private `_host` field of
 * the socket, or else `localhost`.
 */
export function checkCertificateAgainst(socket: Duplex, host: string | undefined): void {
  if (host !== undefined && isIP(host) !== 0) Object.assign(socket, { _host: host });
}

/** Returns the TLS options that a profile such as `Amazon RDS` stands for, or null if mysql2 rejects the name. */
export function optionsOfProfile(name: string): object | null {
  const { ConnectionConfig } = mysql as unknown as {
    ConnectionConfig: { getSSLProfile(name: string): object };
  };
  try {
    return ConnectionConfig.getSSLProfile(name);
  } catch (error) {
    // Without the profile's options, the name would go unchecked. Any other failure must not be ignored.
    if (!/Unknown SSL profile/.test(String(error))) throw error;
    return null;
  }
}
