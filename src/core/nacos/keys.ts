const BATCH_KEYS = 50;
/** The budget for keys in one URL. By default, Tomcat accepts 8 KB including all headers. */
const MAX_URL_LENGTH = 7_000;

/** The two key prefixes of Nacos. Each has a full form, and an abbreviated form that heartbeats use. */
const KINDS = [
  { full: 'com.alibaba.nacos.naming.domains.meta.', brief: 'meta.' },
  { full: 'com.alibaba.nacos.naming.iplist.', brief: 'iplist.' },
] as const;

const [SERVICE_META, INSTANCE_LIST] = KINDS;

/** The key under which Nacos replicates its cluster-wide switches. */
export const SWITCHES_KEY: string = `${SERVICE_META.full}00-00---000-NACOS_SWITCH_DOMAIN-000---00-00`;

/** Whether `key` has a Nacos prefix, full or abbreviated. */
export function isKnownKey(key: string): boolean {
  return kindOf(key) !== undefined;
}

/** Whether `key` holds service metadata. Only the removal of such a key affects the term. */
export function isServiceMetaKey(key: string): boolean {
  return kindOf(key) === SERVICE_META;
}

export function isInstanceListKey(key: string): boolean {
  return kindOf(key) === INSTANCE_LIST;
}

/** Returns a service's namespace, its name and the key of its persistent instances, or null if `key` names no service. */
export function parseServiceKey(
  key: string,
): { readonly namespace: string; readonly name: string; readonly listKey: string } | null {
  if (!isServiceMetaKey(key)) return null;
  const service = briefKey(key).slice(SERVICE_META.brief.length);
  const end = service.indexOf('##');
  if (end <= 0) return null;
  return {
    namespace: service.slice(0, end),
    name: service.slice(end + 2),
    listKey: INSTANCE_LIST.full + service,
  };
}

/** Whether a commit of `key` is written to disk. Ephemeral instance lists are kept only in memory. */
export function isPersistentKey(key: string): boolean {
  return !key.startsWith(`${INSTANCE_LIST.full}ephemeral.`);
}

export function briefKey(key: string): string {
  const kind = kindOf(key);
  return kind === undefined || !key.startsWith(kind.full) ? key : kind.brief + key.slice(kind.full.length);
}

/**
 * Expands an abbreviated key from a heartbeat. Returns null for an unknown prefix. As in Nacos, a key that
 * already has the full prefix is expanded again.
 */
export function fullKey(key: string): string | null {
  const kind = kindOf(key);
  return kind === undefined ? null : kind.full.slice(0, -kind.brief.length) + key;
}

/**
 * Returns the key that a removal actually deletes: Nacos URL-decodes the key first. Returns null if decoding
 * fails.
 */
export function keyToRemove(key: string): string | null {
  try {
    return decodeURIComponent(key.replaceAll('+', ' '));
  } catch {
    return null;
  }
}

/**
 * Splits `keys` into fetch requests.
 *
 * @param includesPartial whether to include an incomplete last batch. Nacos skips that batch if the last key
 *   in the heartbeat has an unknown prefix.
 */
export function batchesOf(
  keys: readonly string[],
  includesPartial: boolean = true,
): readonly (readonly string[])[] {
  const batches: string[][] = [];
  let batch: string[] = [];
  let length = 0;
  for (const key of keys) {
    const added = lengthInUrl(`${key},`);
    if (batch.length === BATCH_KEYS || length + added > MAX_URL_LENGTH) {
      batches.push(batch);
      batch = [];
      length = 0;
    }
    batch.push(key);
    length += added;
  }
  if (batch.length === BATCH_KEYS || (includesPartial && batch.length > 0)) batches.push(batch);
  return batches;
}

/** Whether `key` fits into the URL of both a fetch and a removal. A removal URL-encodes the key twice. */
export function fitsUrl(key: string): boolean {
  return 2 * lengthInUrl(key) <= MAX_URL_LENGTH;
}

/** Returns an upper bound for the URL-encoded length of `text`. */
function lengthInUrl(text: string): number {
  return text.replaceAll(/[^\w.-]/g, (char) => (char < '\u0080' ? '%23' : '%E4%B8%AD')).length;
}

function kindOf(key: string): (typeof KINDS)[number] | undefined {
  return KINDS.find(({ full, brief }) => key.startsWith(full) || key.startsWith(brief));
}
