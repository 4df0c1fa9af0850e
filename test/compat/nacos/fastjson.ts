/** The fields that Nacos preserves in service metadata and in the entries of an instance list. */
const KEPT = {
  meta: [
    'name',
    'groupName',
    'namespaceId',
    'token',
    'metadata',
    'protectThreshold',
    'enabled',
    'owners',
    'clusterMap',
  ],
  list: ['ip', 'port', 'weight', 'healthy', 'enabled', 'ephemeral', 'clusterName', 'serviceName', 'metadata'],
} as const;

/** Emulates a round trip through Nacos's fastjson, including its exceptions. */
export function readAsFastjson(key: string, text: string): string {
  const value = JSON.parse(text, (name, inner) => {
    if (name === '@type')
      throw new Error(`com.alibaba.fastjson.JSONException: autoType is not support. ${inner}`);
    return inner;
  });
  if (!isObject(value)) throw new Error('com.alibaba.fastjson.JSONException: syntax error, expect {');
  if (!key.includes('.iplist.')) return JSON.stringify(keep(value, KEPT.meta));
  const { instanceList = [] } = value;
  if (!Array.isArray(instanceList) || !instanceList.every(isObject))
    throw new Error('com.alibaba.fastjson.JSONException: expect [');
  return JSON.stringify({ instanceList: instanceList.map((instance) => keep(instance, KEPT.list)) });
}

function keep(value: Record<string, unknown>, names: readonly string[]): Record<string, unknown> {
  const { metadata = {} } = value;
  if (!isObject(metadata)) throw new Error('com.alibaba.fastjson.JSONException: can not cast to Map');
  return Object.fromEntries(Object.entries(value).filter(([name]) => names.includes(name)));
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
