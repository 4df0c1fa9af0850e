/**
 * A Nacos server ignores a service's key, and goes by the value's `name` and `namespaceId`. It also stops listing
 * the instances of every cluster that the value's `clusterMap` omits. Even a value that Nacos stored can omit
 * some, because a server does not store the clusters that it creates for registrations.
 */
import { RaftError } from '../errors.ts';
import { parseServiceKey } from './keys.ts';
import type { NacosDatum, NacosValue } from './messages.ts';

const DEFAULT_NAMESPACE = 'public';
const DEFAULT_CLUSTER = 'DEFAULT';

/** @throws RaftError `BAD_REQUEST` if `key` names a service, and the value has another name or namespace */
export function checkIdentity(key: string, value: NacosValue): void {
  const service = parseServiceKey(key);
  if (service === null) return;
  for (const [field, part] of [
    ['namespaceId', 'namespace'],
    ['name', 'name'],
  ] as const) {
    const given = String(value[field] ?? '');
    if (given === '' || given === service[part]) continue;
    const message = `value.${field} must match the key's ${part} "${service[part]}", got "${given.slice(0, 100)}"`;
    throw new RaftError('BAD_REQUEST', message);
  }
}

/**
 * Returns a service's value with the key's namespace and the clusters of its persistent instances. The value of
 * any other key is returned unchanged.
 *
 * @param replaced a value whose clusters must stay listed too, because they may have ephemeral instances
 */
export function completeService(
  key: string,
  value: NacosValue,
  datums: { get(key: string): NacosDatum | null },
  replaced: NacosValue = {},
): NacosValue {
  const service = parseServiceKey(key);
  if (service === null) return value;
  const completed = { ...value };
  if (service.namespace !== DEFAULT_NAMESPACE) completed['namespaceId'] ||= service.namespace;
  const given = Object(value['clusterMap']);
  const listed = Object.keys({ ...given, ...Object(replaced['clusterMap']) });
  const names = [...listed, ...clusterNames(datums.get(service.listKey))];
  if (names.length > 0)
    completed['clusterMap'] = Object.fromEntries(names.map((name) => [name, { name, ...given[name] }]));
  return completed;
}

/** Returns the cluster of each instance. A list that came from another leader has not been validated. */
function clusterNames(list: NacosDatum | null): readonly string[] {
  const instances = list?.value['instanceList'];
  if (!Array.isArray(instances)) return [];
  return instances.filter(Boolean).map(({ clusterName }) => String(clusterName ?? '') || DEFAULT_CLUSTER);
}
