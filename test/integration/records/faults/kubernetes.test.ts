import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'vitest';
import { findKubernetes, Kubernetes } from '../../../support/servers/kubernetes.ts';
import { connectionFaultSuite, type FaultServer } from './suite.ts';

const bin = await findKubernetes();

/** `other` has another certificate, and the account trusts both. */
function serverOf(cluster: Kubernetes, other: Kubernetes): FaultServer {
  const { url } = cluster.sharedAccount(other);
  return {
    url,
    crash: () => cluster.crash(),
    stall: () => cluster.stall(),
    recover: () => cluster.restart(),
    end: () => cluster.end(),
    // The API server reloads its certificate when the files change.
    async changeCredentials() {
      const files = ['key', 'crt'].map((kind) => {
        const path = join(cluster.directory, `apiserver.${kind}`);
        const original = readFileSync(path);
        writeFileSync(
          path,
          readFileSync(new URL(`../../../support/fixtures/tls/stranger.${kind}`, import.meta.url)),
        );
        return [path, original] as const;
      });
      return async () => {
        for (const [path, original] of files) writeFileSync(path, original);
      };
    },
  };
}

describe.skipIf(bin === null)('connection faults on Kubernetes', () =>
  connectionFaultSuite({
    async start() {
      const [first, second] = [await Kubernetes.start(bin!), await Kubernetes.start(bin!)];
      return [serverOf(first, second), serverOf(second, first)];
    },
    hasReadOnlyMode: false,
    hasLocks: false,
  }),
);
