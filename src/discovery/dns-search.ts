import { readFile } from 'node:fs/promises';

/**
 * The DNS error codes that mean that a name has no records. After any other error, it is unknown whether the
 * name has records.
 */
const NO_RECORDS: readonly unknown[] = ['ENOTFOUND', 'ENODATA'];

export function isNoRecords(error: unknown): boolean {
  return NO_RECORDS.includes((error as NodeJS.ErrnoException).code);
}

/**
 * Looks up a name in the system's search domains. In a pod, for example, `billing` resolves to the service in
 * the same namespace.
 */
export class DnsSearch {
  readonly #name: string;
  /** Whether the latest records came from a search domain. The name as given then names something else. */
  #isInSearchDomain = false;

  constructor(name: string) {
    this.#name = name;
  }

  /**
   * Queries each full name until a query returns records. After a failed query, only the name as given can
   * still be tried, because a later search domain could name another cluster.
   */
  async run<T>(query: (full: string, isFallback: boolean) => Promise<readonly T[]>): Promise<readonly T[]> {
    let notFound: unknown;
    let failure: unknown;
    for (const full of await candidatesOf(this.#name)) {
      const isAsGiven = full === this.#name;
      if (failure !== undefined && (!isAsGiven || this.#isInSearchDomain)) continue;
      try {
        const found = await query(full, failure !== undefined);
        if (found.length === 0) continue;
        this.#isInSearchDomain = !isAsGiven;
        return found;
      } catch (error) {
        if (isNoRecords(error)) notFound = error;
        else failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    if (notFound !== undefined) throw notFound;
    return [];
  }
}

/**
 * Returns the full names to query, in order. As in resolv.conf(5), a name with fewer than `ndots` dots is
 * tried in the search domains first.
 */
export async function candidatesOf(name: string): Promise<readonly string[]> {
  if (name.endsWith('.')) return [name];
  const text = await readFile('/etc/resolv.conf', 'utf8').catch(() => '');
  const [, domains = ''] = [...text.matchAll(/^(?:search|domain)\s+(.+)$/gm)].at(-1) ?? [];
  const [, ndots = '1'] = /^options\s.*\bndots:(\d+)/m.exec(text) ?? [];
  const full = domains.split(/\s+/).flatMap((domain) => (/[^.]/.test(domain) ? [`${name}.${domain}`] : []));
  return name.split('.').length > Number(ndots) ? [name, ...full] : [...full, name];
}
