import type { LookupAddress } from 'node:dns';
import { lookup, Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { candidatesOf, isNoRecords } from '../../discovery/dns-search.ts';

/** How long to wait for the system resolver before also querying DNS directly, in ms. */
const SLOW_LOOKUP_MS = 1_000;

interface PendingLookup {
  readonly system: Promise<readonly LookupAddress[]>;
  /** The first answer of the system resolver or a direct query, once a caller has asked for it. */
  first?: Promise<readonly LookupAddress[]>;
}

const pendingLookups = new Map<string, PendingLookup>();

/**
 * Resolves a host name. By default libuv runs only two `getaddrinfo` calls at a time, and an unanswered call
 * takes ten seconds or more. One unresponsive name could therefore block the lookups of all other names. To
 * prevent this, concurrent lookups of the same name share one call, and a slow lookup is raced against a
 * direct DNS query.
 *
 * Do not fall back on a name's previous addresses during a DNS outage. They can lead to a member that was
 * removed from DNS, or to another cluster's node. They would also hide the DNS error, and displace a fresh
 * answer that comes late.
 *
 * @throws the system resolver's error
 */
export function addressesOf(host: string): Promise<readonly LookupAddress[]> {
  const pending = pendingLookupOf(host);
  const { system } = pending;
  pending.first ??= Promise.any([system, queryDnsIfSlow(host, system)]).catch(() => system);
  return pending.first;
}

/** Like {@link addressesOf}, but waits for the system resolver however long it takes. */
export function systemAddressesOf(host: string): Promise<readonly LookupAddress[]> {
  return pendingLookupOf(host).system;
}

function pendingLookupOf(host: string): PendingLookup {
  const known = pendingLookups.get(host);
  if (known !== undefined) return known;
  const pending = { system: lookup(host, { all: true }) };
  pendingLookups.set(host, pending);
  pending.system.catch(() => {}).finally(() => pendingLookups.delete(host));
  return pending;
}

async function queryDnsIfSlow(
  host: string,
  systemLookup: Promise<readonly LookupAddress[]>,
): Promise<readonly LookupAddress[]> {
  const found = await Promise.race([systemLookup, delay(SLOW_LOOKUP_MS, null, { ref: false })]);
  if (found !== null) return found;
  const resolver = new Resolver({ timeout: SLOW_LOOKUP_MS, tries: 2 });
  return Promise.any(queryFamilies(resolver, host)).catch((error: AggregateError) => {
    if (!error.errors.every(isNoRecords)) throw error;
    const ended = new AbortController();
    const search = querySearchDomains(resolver, host, ended.signal);
    return Promise.race([systemLookup, search]).finally(() => ended.abort());
  });
}

/** Returns the addresses of `host` in the first search domain that has any. */
async function querySearchDomains(
  resolver: Resolver,
  host: string,
  signal: AbortSignal,
): Promise<readonly LookupAddress[]> {
  // The system resolver prefers LOCALDOMAIN's search list and the hosts file, which can give another address.
  const isOverridden = process.env['LOCALDOMAIN'] !== undefined || (await isInHostsFile(host));
  const names = isOverridden ? [] : await candidatesOf(host);
  for (const name of names.filter((candidate) => candidate !== host)) {
    signal.throwIfAborted();
    // A failure of either query ends the search. The peer may listen on only that address family, and a later
    // domain could name another cluster.
    const found = (await Promise.all(queryFamilies(resolver, name).map(emptyIfNoRecords))).flat();
    if (found.length > 0) return found;
  }
  throw new Error(`the search domains gave no address for ${host}`);
}

function emptyIfNoRecords(query: Promise<readonly LookupAddress[]>): Promise<readonly LookupAddress[]> {
  return query.catch((error: unknown) => (isNoRecords(error) ? [] : Promise.reject(error)));
}

function queryFamilies(resolver: Resolver, name: string): readonly Promise<readonly LookupAddress[]>[] {
  return [
    resolver.resolve4(name).then((all) => all.map((address) => ({ address, family: 4 }))),
    resolver.resolve6(name).then((all) => all.map((address) => ({ address, family: 6 }))),
  ];
}

/** @throws if the file cannot be read */
async function isInHostsFile(host: string): Promise<boolean> {
  const text = await readFile('/etc/hosts', 'utf8');
  const words = text.replaceAll(/#.*/g, '').toLowerCase().split(/\s/);
  return words.includes(host.toLowerCase());
}
