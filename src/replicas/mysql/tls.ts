// Decides the TLS options. mysql2 ignores the TLS parameters of other clients, so with such a URL it could
// connect less securely than the user asked for.
import { RaftError } from '../../core/errors.js';
import { optionsOfProfile } from '../../workarounds/mysql-tls.js';

/** Matches parameters such as `ssl-mode`, `sslaccept`, `useSSL` and `require_ssl`. */
const FOREIGN = /^(?:ssl.+|(?:use|require)[-_]?(?:ssl|tls)|tls)$/i;
const NOT_REQUIRED = /^(?:disabled?|prefer(?:red)?|false|0|no|off|none|)$/i;
// These two match `key=value` in lowercase, without hyphens and underscores.
const VERIFIES_NAME =
  /^(?:sslmode=verify(?:identity|full)|sslaccept=strict|(?:sslverify(?:identity|servercert)|tls)=(?:true|1))$/;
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
  if (!ssl) {
    if (demands[0] === undefined) return ssl;
    throw new RaftError(
      'BAD_OPTION',
      `inMysql would connect without TLS, because mysql2 ignores ${demands[0][0]}; pass { uri, ssl: { verifyIdentity: true } }, with ssl.ca if the server has a private CA`,
    );
  }
  const asks = (pattern: RegExp): boolean =>
    demands.some(([key, value]) => pattern.test(`${key}=${value}`.toLowerCase().replace(/[-_]/g, '')));
  const verifiesName = asks(VERIFIES_NAME);
  const given = typeof ssl === 'string' ? verifiesName && optionsOfProfile(ssl) : Object(ssl);
  if (!given) return ssl;
  return {
    ...given,
    // Knex makes the key non-enumerable.
    key: given.key,
    // The driver would write its default into the object.
    rejectUnauthorized: given.rejectUnauthorized !== false || verifiesName || asks(VERIFIES_CA),
    ...(verifiesName && { verifyIdentity: true }),
  };
}
