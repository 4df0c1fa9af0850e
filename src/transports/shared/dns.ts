import type { LookupAddress } from 'node:dns';
import { lookup, Resolver } from 'node:dns/promises';
import { setTimeout as delay } from 'node:timers/promises';

/** How long to wait for the system resolver before also querying DNS directly, in ms. */
const SLOW_LOOKUP_MS = 1_000;

const pendingLookups = new Map<string, Promise<readonly LookupAddress[]>>();

/**
 * Resolves a host name. By default libuv runs only two `getaddrinfo` calls at a time, and an unanswered call
 * takes ten seconds or more. One unresponsive name could therefore block the lookups of all other names. To
 * prevent this, concurrent lookups of the same name share one call, and a slow lookup is raced against a
 * direct DNS query.
 *
 * @throws the system resolver's error
 */
export function addressesOf(host: string): Promise<readonly LookupAddress[]> {
  const known = pendingLookups.get(host);
  if (known !== undefined) return known;
  const systemLookup = lookup(host, { all: true });
  const found = Promise.any([systemLookup, queryDnsIfSlow(host, systemLookup)]).catch(() => systemLookup);
  pendingLookups.set(host, found);
  systemLookup.catch(() => {}).finally(() => pendingLookups.delete(host));
  return found;
}

async function queryDnsIfSlow(
  host: string,
  systemLookup: Promise<readonly LookupAddress[]>,
): Promise<readonly LookupAddress[]> {
  const found = await Promise.race([systemLookup, delay(SLOW_LOOKUP_MS, null, { ref: false })]);
  if (found !== null) return found;
  const resolver = new Resolver({ timeout: SLOW_LOOKUP_MS, tries: 2 });
  const ipv4 = resolver.resolve4(host).then((all) => all.map((address) => ({ address, family: 4 })));
  const ipv6 = resolver.resolve6(host).then((all) => all.map((address) => ({ address, family: 6 })));
  return Promise.any([ipv4, ipv6]);
}
