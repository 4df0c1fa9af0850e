import { checkOption, RaftError } from '../../core/errors.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import type { SharedRecord } from '../record.ts';
import { located } from '../record-location.ts';
import { withSchedulesRecord } from '../schedules-record.ts';
import { KubernetesRecord } from './kubernetes-record.ts';
import { ServiceAccount } from './service-account.ts';

/** Options of {@link inKubernetes}. */
export interface KubernetesOptions {
  /** The namespace of the Lease. @default the pod's namespace */
  readonly namespace?: string | undefined;
  /**
   * The directory with the service account's `token`, `ca.crt` and `namespace` files.
   *
   * @default '/var/run/secrets/kubernetes.io/serviceaccount'
   */
  readonly directory?: string | undefined;
}

const MAX_NAME_LENGTH = 253;
const DNS_LABEL = /^[a-z\d](?:[a-z\d-]*[a-z\d])?$/;

/**
 * Returns a `SharedRecord` that stores its value in a `coordination.k8s.io/v1` Lease, which is created on
 * first use. The pod's service account needs the verbs `get`, `update` and `create` on it.
 *
 * A rotated token or CA certificate is picked up automatically, and an intermediate CA works too. After a 429
 * or 5xx response, the record opens a new connection.
 *
 * @param name the Lease's name. Use a separate name for each election, and for each service's schedules
 * @throws RaftError `BAD_OPTION` for an invalid argument, or if the process is not running in a pod
 *
 * @example
 * ```ts
 * import { inKubernetes, Replica } from 'raftbeat/replicas';
 *
 * const raft = new Replica({ record: inKubernetes('billing'), stopOnSignals: true });
 * ```
 */
export function inKubernetes(name: string, options: KubernetesOptions = {}): SharedRecord {
  const isName =
    typeof name === 'string' &&
    name.length <= MAX_NAME_LENGTH &&
    name.split('.').every((label) => DNS_LABEL.test(label));
  checkOption(
    'name',
    isName,
    "a Kubernetes name of lowercase letters, digits, '-' and '.', such as billing",
    name,
  );
  const { namespace: given, directory = '/var/run/secrets/kubernetes.io/serviceaccount' } = options ?? {};
  checkUnknownOptions('inKubernetes', options, ['namespace', 'directory']);
  checkOption('directory', typeof directory === 'string', 'a path', directory);
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
  // There is no fallback to a local election, because that would make every process a leader.
  if (!host)
    throw new RaftError(
      'BAD_OPTION',
      'inKubernetes works only in a pod, but KUBERNETES_SERVICE_HOST is not set. For development, use inMemory() from raftbeat/replicas',
    );
  const account = new ServiceAccount(directory);
  const namespace = given ?? account.read('namespace');
  const isNamespace = typeof namespace === 'string' && namespace.length <= 63 && DNS_LABEL.test(namespace);
  checkOption('namespace', isNamespace, 'the name of a Kubernetes namespace', namespace);
  const open = (name: string): SharedRecord => {
    const record = new KubernetesRecord({ host, port: Number(port || 443), account, namespace, name });
    return located(record, { name, container: () => namespace });
  };
  return withSchedulesRecord(open(name), name, open, [MAX_NAME_LENGTH, 'characters']);
}
