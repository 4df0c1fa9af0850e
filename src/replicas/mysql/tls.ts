// Decides the TLS options. mysql2 ignores the TLS parameters of other clients, so with such a URL it could
// connect less securely than the user asked for.
import { RaftError } from '../../core/errors.js';
import { optionsOfProfile } from '../../workarounds/mysql-tls.js';

/** Matches parameters such as `ssl-mode`, `sslaccept`, `useSSL` and `require_ssl`. */
const FOREIGN = /^(?:ssl.+|(?:use|require)[-_]?(?:ssl|tls)|tls)$/i;
const NOT_REQUIRED = /^(?:disabled?|prefer(?:red)?|allow|false|0|no|off|none)$/i;
// These three match `key=value` in lowercase, without hyphens and underscores.
const REQUIRES_TLS = /^(?:sslmode=required?$|(?:use|require)(?:ssl|tls)=|tls=)/;
const VERIFIES_NAME =
  /^(?:sslmode=verify(?:identity|full)|sslaccept=strict|(?:sslverify(?:identity|servercert)|tls)=(?:true|1|))$/;
const VERIFIES_CA = /^(?:sslmode=verifyca|sslverifycert=(?:true|1))$/;

export function isForeignTlsParameter(key: string): boolean {
  return FOREIGN.test(key);
}

/**
 * Returns the `ssl` option, made as strict as the other clients' parameters in `settings` demand.
 * @throws RaftError `BAD_OPTION` if such a parameter asks for TLS, but `ssl` does not
 */
export function tlsOf({ ssl, ...settings }: Record<string, unknown>): unknown {
  const demands = Object.entries(settings).filter(
    ([key, value]) => isForeignTlsParameter(key) && !NOT_REQUIRED.test(String(value)),
  );
  const asking = (...patterns: readonly RegExp[]): string | undefined =>
    demands.find(([key, value]) =>
      patterns.some((pattern) => pattern.test(`${key}=${value}`.toLowerCase().replace(/[-_]/g, ''))),
    )?.[0];
  if (!ssl) {
    // `ssl: false` overrides a parameter that only suggests TLS, such as the path of a certificate.
    const key = ssl === undefined ? demands[0]?.[0] : asking(REQUIRES_TLS, VERIFIES_NAME, VERIFIES_CA);
    if (key === undefined) return ssl;
    throw new RaftError(
      'BAD_OPTION',
      `inMysql would connect without TLS, because mysql2 ignores ${key}; pass { uri, ssl: { verifyIdentity: true } }, with ssl.ca if the server has a private CA`,
    );
  }
  const verifiesName = asking(VERIFIES_NAME) !== undefined;
  const given = typeof ssl === 'string' ? verifiesName && optionsOfProfile(ssl) : Object(ssl);
  if (!given) return ssl;
  return {
    ...given,
    // Knex makes the key non-enumerable.
    key: given.key,
    // The driver would write its default into the object.
    rejectUnauthorized:
      given.rejectUnauthorized !== false || asking(VERIFIES_NAME, VERIFIES_CA) !== undefined,
    ...(verifiesName && { verifyIdentity: true }),
  };
}
