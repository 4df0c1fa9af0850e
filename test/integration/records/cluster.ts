import { afterAll, beforeAll, describe } from 'vitest';
import { type Account, findKubernetes, Kubernetes } from '../../support/servers/kubernetes.ts';

const bin = await findKubernetes();

/**
 * Gives a suite's tests and hooks access to its API server. Do not call these functions while the suite is
 * being defined.
 */
interface SharedCluster {
  readonly cluster: () => Kubernetes;
  /** A service account that may get, update and create every Lease. */
  readonly account: () => Account;
}

/** Defines a suite whose tests share one API server. The suite is skipped if Kubernetes is not installed. */
export function describeOnKubernetes(title: string, define: (shared: SharedCluster) => void): void {
  describe.skipIf(bin === null)(title, () => {
    let cluster: Kubernetes;
    let account: Account;
    beforeAll(async () => {
      cluster = await Kubernetes.start(bin!);
      account = await cluster.account();
    });
    afterAll(() => cluster.end());
    define({ cluster: () => cluster, account: () => account });
  });
}
