import type { Agent } from 'node:https';
import type { Duplex } from 'node:stream';
import type { PeerCertificate } from 'node:tls';

/** Creates the keep-alive agent for the API server at `host`. Each request supplies the current CA. */
export function createAgent(host: string): Agent {
  class ApiAgent extends process.getBuiltinModule('node:https').Agent {
    override createConnection(...args: Parameters<Agent['createConnection']>): Duplex | null | undefined {
      // Node removes its own listener while it moves a socket between a request and the pool. An error in
      // that gap, such as an abort at the end of a response, would crash the process.
      return super.createConnection(...args)?.on('error', () => {});
    }
  }
  return new ApiAgent({
    keepAlive: true,
    // Like client-go, trust every certificate in `ca.crt`, even if it is an intermediate CA.
    allowPartialTrustChain: true,
    ...(process.getBuiltinModule('node:net').isIPv6(host) && {
      checkServerIdentity: (_, certificate) => checkIpv6Identity(host, certificate),
    }),
  });
}

/**
 * Requires the certificate to list the address. Node's own check never matches an IPv6 address in some
 * releases, such as 22.23.0, 24.17.0 and 26.4.0. Node verifies the chain before it calls this function.
 */
function checkIpv6Identity(host: string, { raw, subjectaltname }: PeerCertificate): Error | undefined {
  const { X509Certificate } = process.getBuiltinModule('node:crypto');
  // `checkIP` throws for an address with a zone, such as `fe80::1%eth0`.
  if (new X509Certificate(raw).checkIP(host.replace(/%.*/, '')) !== undefined) return undefined;
  const message = `the API server's certificate does not list the address ${host}, only: ${subjectaltname ?? 'none'}`;
  return Object.assign(new Error(message), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}
