// Decides the TLS options. mysql2 ignores the TLS parameters of other clients, so with such a URL it could
// connect less securely than the user asked for.
import { RaftError } from '../../core/errors.ts';
import { optionsOfProfile } from '../../workarounds/mysql-tls.ts';

/** Matches parameters such as `ssl-mode`, `sslaccept`, `useSSL` and `require_ssl`. */
const FOREIGN = /^(?:ssl.+|(?:use|require)[-_]?(?:ssl|tls)|tls)$/i;
const NOT_REQUIRED = /^(?:disabled?|prefer(?:red)?|allow|false|0|no|off|none)$/i;
// The rest match `key=value` in lowercase, without hyphens and underscores.
const REQUIRES_TLS = /^(?:sslmode=required?$|(?:use|require)(?:ssl|tls)=|tls=)/;
const VERIFIES_NAME =
  /^(?:sslmode=verify(?:identity|full)|sslaccept=strict|(?:sslverify(?:identity|servercert)|tls)=(?:true|1|))$/;
const VERIFIES_CA = /^(?:sslmode=verifyca|sslverifycert=(?:true|1))$/;
const WAIVES_NAME =
  /^(?:sslmode=(?:disabled?|allow|prefer(?:red)?|required?|verifyca)|sslaccept=acceptinvalidcerts|tls=(?:skipverify|preferred)|sslverify(?:cert|identity|servercert)=(?:false|0|no|off))$/;

type Parameter = readonly [key: string, value: unknown];

export function isForeignTlsParameter(key: string): boolean {
  return FOREIGN.test(key);
}

/**
 * Returns the `ssl` option, made as strict as the other clients' parameters in `settings` demand. Unless `ssl` or
 * such a parameter asks for less, it verifies the server's name. The driver's default accepts any certificate from
 * a trusted CA, such as that of another customer of a cloud provider.
 *
 * @throws RaftError `BAD_OPTION` if such a parameter asks for TLS, but `ssl` does not
 */
export function tlsOf({ ssl, ...settings }: Record<string, unknown>): unknown {
  const parameters = Object.entries(settings).filter(([key]) => isForeignTlsParameter(key));
  const demands = parameters.filter(([, value]) => !NOT_REQUIRED.test(String(value)));
  const asking = (...patterns: readonly RegExp[]): string | undefined =>
    demands.find((demand) => patterns.some((pattern) => matches(demand, pattern)))?.[0];
  if (!ssl) {
    // `ssl: false` overrides a parameter that only suggests TLS, such as the path of a certificate.
    const key = ssl === undefined ? demands[0]?.[0] : asking(REQUIRES_TLS, VERIFIES_NAME, VERIFIES_CA);
    if (key === undefined) return ssl;
    throw new RaftError(
      'BAD_OPTION',
      `inMysql would connect without TLS, because mysql2 ignores ${key}; pass { uri, ssl: {} }, with ssl.ca if the server has a private CA`,
    );
  }
  const given = typeof ssl === 'string' ? optionsOfProfile(ssl) : Object(ssl);
  // The driver rejects an unknown profile.
  if (given === null) return ssl;
  const rejectUnauthorized =
    given.rejectUnauthorized !== false || asking(VERIFIES_NAME, VERIFIES_CA) !== undefined;
  const isWaived = !rejectUnauthorized || parameters.some((parameter) => matches(parameter, WAIVES_NAME));
  return {
    ...given,
    // Knex makes the key non-enumerable.
    key: given.key,
    // The driver would write its default into the object.
    rejectUnauthorized,
    verifyIdentity: asking(VERIFIES_NAME) !== undefined || (given.verifyIdentity ?? !isWaived),
  };
}

function matches([key, value]: Parameter, pattern: RegExp): boolean {
  return pattern.test(`${key}=${value}`.toLowerCase().replace(/[-_]/g, ''));
}
