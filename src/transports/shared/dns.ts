import type { LookupAddress } from 'node:dns';
import { lookup, Resolver } from 'node:dns/promises';
import { setTimeout as delay } from 'node:timers/promises';

/** How long to wait for a lookup of the system before asking the DNS directly, in ms. */
const SLOW_LOOKUP_MS = 1_000;

const pendingLookups = new Map<string, Promise<readonly LookupAddress[]>>();

/**
 * Looks up the addresses of a host. The system runs only two lookups of a process at a time, and a lookup that no DNS server
 * answers takes ten seconds or more. Therefore each name has one lookup at a time, and the DNS is also asked directly for a name
 * that waits behind others.
 *
 * @throws Error of the system
 */
export function addressesOf(host: string): Promise<readonly LookupAddress[]> {
  const known = pendingLookups.get(host);
  if (known !== undefined) return known;
  const asked = lookup(host, { all: true });
  const found = Promise.any([asked, queryDnsIfSlow(host, asked)]).catch(() => asked);
  pendingLookups.set(host, found);
  asked.catch(() => {}).finally(() => pendingLookups.delete(host));
  return found;
}

async function queryDnsIfSlow(
  host: string,
  asked: Promise<readonly LookupAddress[]>,
): Promise<readonly LookupAddress[]> {
  const found = await Promise.race([asked, delay(SLOW_LOOKUP_MS, null, { ref: false })]);
  if (found !== null) return found;
  const resolver = new Resolver({ timeout: SLOW_LOOKUP_MS, tries: 2 });
  const four = resolver.resolve4(host).then((all) => all.map((address) => ({ address, family: 4 })));
  const six = resolver.resolve6(host).then((all) => all.map((address) => ({ address, family: 6 })));
  return Promise.any([four, six]);
}
