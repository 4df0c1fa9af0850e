import { RaftError } from '../../core/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { LeaseEntry } from '../lease-entry.ts';
import { SCHEDULES_SUFFIX } from '../schedules-record.ts';
import type { ApiReply, LeaseAddress } from './api.ts';

const RBAC_DENIAL = /User "system:serviceaccount:([\w.-]+):([\w.-]+)" cannot /;

export function isDenied({ status }: ApiReply): boolean {
  return status === 401 || status === 403;
}

/**
 * Converts a reply to an error. If retrying cannot help, the result is a `RaftError`, which makes `start()`
 * reject. For an outage, the result is a plain `Error`.
 */
export function errorOf(reply: ApiReply, address: LeaseAddress): Error {
  const { status, body } = reply;
  const problem = `the API server answered ${status} for the Lease ${address.namespace}/${address.name}: ${body.message ?? 'no reason given'}`;
  // An update of a missing Lease creates it, so `NotFound` means that the namespace is missing.
  const isMissing = status === 404 && body.reason === 'NotFound';
  if (!isDenied(reply) && !isMissing) return new Error(problem);
  const [, namespace, name] = RBAC_DENIAL.exec(body.message ?? '') ?? [];
  if (namespace !== undefined && name !== undefined)
    return new RaftError(
      'STORE_FAILED',
      `${problem}. Apply this Role:\n${roleFor(address, { namespace, name })}`,
    );
  const advice = status === 401 ? ". The pod's service account token is not valid" : '';
  return new RaftError('STORE_FAILED', problem + advice);
}

export function foreignHolderWarning(
  { label, timeoutMs }: LeaseEntry,
  { namespace, name }: LeaseAddress,
): RaftWarning {
  const message =
    `the Lease ${namespace}/${name} is held by ${JSON.stringify(label)}, which is not a raftbeat replica. No replica leads until it is ` +
    `released, or nothing in it has changed for ${timeoutMs / 1_000} s. If that holder will not return and you cannot wait, stop every replica, delete the Lease, and start them again`;
  return { code: 'STRANGER', message };
}

/**
 * Returns the YAML of a Role and its binding. Names are quoted, because YAML would read a name such as `1` or
 * `on` as a number or a boolean.
 */
function roleFor(
  { namespace, name }: LeaseAddress,
  account: Pick<LeaseAddress, 'namespace' | 'name'>,
): string {
  const role = `raftbeat-${name}`;
  // `startJobs` opens its second Lease only after the first one works, so offer both at once.
  const names = name.endsWith(SCHEDULES_SUFFIX) ? `'${name}'` : `'${name}', '${name}${SCHEDULES_SUFFIX}'`;
  return `apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: '${role}', namespace: '${namespace}' }
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [${names}], verbs: [get, update, create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: '${role}-${account.name}', namespace: '${namespace}' }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: '${role}' }
subjects:
  - { kind: ServiceAccount, name: '${account.name}', namespace: '${account.namespace}' }
`;
}
