/**
 * Validates a datum before it is published. A Nacos server parses each value into Java classes, and if one
 * value fails to parse, the server discards the whole batch that it fetched. Without this validation, a write
 * of such a value could still succeed, because the raftbeat nodes alone may form a quorum.
 */
import { RaftError } from '../errors.ts';
import { fitsUrl, isInstanceListKey, isKnownKey } from './keys.ts';
import type { NacosValue } from './messages.ts';

/** Validates `value`. If the value is invalid, throws a `BAD_REQUEST` error whose message includes `path`. */
type Check = (value: unknown, path: string) => void;
type Fields = Readonly<Record<string, Check>>;

/** Nacos splits key lists at commas and URL-decodes keys. */
const RESERVED_IN_KEYS = /[,%+]/;
/** fastjson, the parser in Nacos 1.2, treats these field names as instructions. */
const RESERVED_FIELD = /[{,]("@type"|"\$ref"):/;
const CLUSTER_LINK = '{"$ref":".."}';

/**
 * Validates a key and value for publishing.
 * @throws RaftError `BAD_REQUEST` if a Nacos server would reject or corrupt the key or a field. The message
 *   says which
 */
export function checkPublish(key: string, value: NacosValue): void {
  const shownKey = key.slice(0, 100);
  if (!isKnownKey(key)) throw badRequest(`unknown type publish key: ${shownKey}`);
  if (RESERVED_IN_KEYS.test(key)) throw badRequest(`key must not contain ',', '%' or '+': ${shownKey}`);
  if (!fitsUrl(key)) throw badRequest(`key is too long for a Nacos URL: ${shownKey}`);
  object(value, 'value');
  const json = JSON.stringify(value);
  const reserved = RESERVED_FIELD.exec(isInstanceListKey(key) ? json : withoutClusterLinks(json))?.[1];
  if (reserved !== undefined)
    throw badRequest(`value: Nacos reserves the field name ${reserved}; rename the field`);
  if (isInstanceListKey(key)) arrayOf(instance)(value['instanceList'], 'value.instanceList');
  else service(value, 'value');
}

/** Whether Nacos reads `value` as the boolean `true`. */
export function isTrue(value: unknown): boolean {
  return matches(value, /^(true|1)$/i);
}

/**
 * Returns a service's JSON without the references that Nacos 1.2 writes itself. A cluster and its health check
 * refer to each other, and fastjson writes the link back to the cluster as `CLUSTER_LINK`.
 */
function withoutClusterLinks(json: string): string {
  const copy = JSON.parse(json);
  for (const cluster of Object.values(copy.clusterMap ?? {})) {
    const task = Object(cluster).healthCheckTask;
    if (JSON.stringify(task?.cluster) === CLUSTER_LINK) delete task.cluster;
  }
  return JSON.stringify(copy);
}

// ---- The Java classes

function service(value: unknown, path: string): void {
  const { name, clusterMap = {} } = object(value, path, {
    appName: string,
    checksum: string,
    enabled: boolean,
    finalizeCount: int,
    groupName: string,
    ipDeleteTimeout: long,
    lastModifiedMillis: long,
    metadata: mapOf(string),
    namespaceId: string,
    owners: arrayOf(string),
    protectThreshold: float,
    resetWeight: boolean,
    selector,
    token: string,
  });
  nonEmptyString(name, `${path}.name`);
  mapOf(cluster)(clusterMap, `${path}.clusterMap`);
}

function selector(value: unknown, path: string): void {
  const { type } = object(value, path, { expression: string, labels: arrayOf(string) });
  expect(type === 'none' || type === 'label', '"none" or "label"', type, `${path}.type`);
}

function cluster(value: unknown, path: string): void {
  const { defIPPort, healthChecker: checker } = object(value, path, {
    defaultCheckPort: int,
    defaultPort: int,
    defCkport: int,
    defIPPort: int,
    metadata: mapOf(string),
    name: string,
    serviceName: string,
    sitegroup: string,
    useIPPort4Check: boolean,
  });
  expect(String(defIPPort) !== '0', 'a port other than 0', defIPPort, `${path}.defIPPort`);
  if (checker !== undefined) healthChecker(checker, `${path}.healthChecker`);
}

function healthChecker(value: unknown, path: string): void {
  const { type } = object(value, path, {
    cmd: string,
    expectedResponseCode: int,
    headers: string,
    path: string,
    pwd: string,
    user: string,
  });
  // Server plugins can add types, so there is no fixed list to check against.
  nonEmptyString(type, `${path}.type`);
}

function instance(value: unknown, path: string): void {
  object(value, path, {
    app: string,
    clusterName: string,
    enabled: boolean,
    ephemeral: boolean,
    healthy: boolean,
    instanceId: string,
    ip: nonEmptyString,
    lastBeat: long,
    marked: boolean,
    metadata: mapOf(string),
    port: int,
    serviceName: string,
    tenant: string,
    weight: float,
  });
}

// ---- Containers

/**
 * Checks an object and its optional fields. Nacos ignores unknown fields, and writes null for fields that are
 * not set.
 */
function object(value: unknown, path: string, fields: Fields = {}): NacosValue {
  expect(!isScalar(value) && !Array.isArray(value), 'an object', value, path);
  for (const [name, check] of Object.entries(fields)) {
    const field = (value as NacosValue)[name] ?? null;
    if (field !== null) check(field, `${path}.${name}`);
  }
  return value as NacosValue;
}

function mapOf(check: Check): Check {
  return (value, path) => {
    for (const [name, item] of Object.entries(object(value, path)))
      check(item, `${path}.${name.slice(0, 50)}`);
  };
}

function arrayOf(check: Check): Check {
  return (value, path) => {
    expect(Array.isArray(value), 'an array', value, path);
    for (const [index, item] of (value as readonly unknown[]).entries()) check(item, `${path}[${index}]`);
  };
}

// ---- Scalars. Nacos converts between them without loss, for example from "80" to 80 and back.

function string(value: unknown, path: string): void {
  expect(isScalar(value), 'a string', value, path);
}

function nonEmptyString(value: unknown, path: string): void {
  expect(typeof value === 'string' && value !== '', 'a non-empty string', value, path);
}

function boolean(value: unknown, path: string): void {
  expect(matches(value, /^(true|false|0|1)$/i), 'true or false', value, path);
}

function float(value: unknown, path: string): void {
  const isDecimal = matches(value, /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i);
  expect(isDecimal && Number.isFinite(Math.fround(Number(value))), 'a number', value, path);
}

function int(value: unknown, path: string): void {
  expect(isInteger(value, 32), 'a 32-bit integer', value, path);
}

function long(value: unknown, path: string): void {
  expect(isInteger(value, 64), 'a 64-bit integer', value, path);
}

function isInteger(value: unknown, bits: number): boolean {
  return matches(value, /^[+-]?\d+$/) && Math.abs(Number(value)) < 2 ** (bits - 1);
}

function matches(value: unknown, pattern: RegExp): boolean {
  return isScalar(value) && pattern.test(String(value));
}

function isScalar(value: unknown): boolean {
  return typeof value !== 'object' || value === null;
}

function expect(isValid: boolean, expected: string, value: unknown, path: string): void {
  if (isValid) return;
  const received = JSON.stringify(value)?.slice(0, 100) ?? 'nothing';
  throw badRequest(`${path}: Nacos expects ${expected}, got ${received}`);
}

function badRequest(message: string): RaftError {
  return new RaftError('BAD_REQUEST', message);
}
