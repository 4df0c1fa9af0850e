import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { snippetsOfKind } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { withoutPauseWarnings } from '../../support/patience.ts';
import { Run } from '../../support/runs.ts';
import { describeOnKubernetes } from './cluster.ts';
import { connected } from './suite.ts';

describeOnKubernetes('in a namespace that enforces the restricted Pod Security level', ({ cluster }) => {
  let controllers: Run;
  beforeAll(() => {
    const args = `--kubeconfig=${cluster().config} --secure-port=0 --leader-elect=false --controllers=deployment,replicaset,statefulset,serviceaccount`;
    controllers = new Run(
      args.split(' '),
      {},
      cluster().directory,
      join(cluster().bin, 'kube-controller-manager'),
    );
  });
  afterAll(() => controllers[Symbol.asyncDispose]());

  async function apply(manifest: string): Promise<string> {
    const namespace = `test-${crypto.randomUUID()}`;
    await cluster().kubectl(`create namespace ${namespace}`);
    const labels = ['enforce', 'warn'].map((mode) => `pod-security.kubernetes.io/${mode}=restricted`);
    await cluster().kubectl(`label namespace ${namespace} ${labels.join(' ')}`);
    const text = readFileSync(new URL(`../../../examples/deployment/${manifest}`, import.meta.url), 'utf8');
    await cluster().kubectl(`apply --warnings-as-errors -n ${namespace} -f -`, text);
    return namespace;
  }

  // The autoscaler controller is not running in this test, so the autoscaled Deployment stays at one pod.
  test.each([
    ['kubernetes.yaml', 3],
    ['kubernetes-replicas.yaml', 1],
    ['kubernetes-lease.yaml', 2],
  ])('%s creates %d pods, and has a disruption budget for them', async (manifest, count) => {
    const namespace = await apply(manifest);
    const list = async (what: string) =>
      JSON.parse(await cluster().kubectl(`get ${what} -n ${namespace} -o json`)).items;
    await expect.poll(() => list('pods'), { interval: 500 }).toHaveLength(count);
    const [budget] = await list('poddisruptionbudgets');
    for (const pod of await list('pods'))
      expect(pod.metadata.labels).toMatchObject(budget.spec.selector.matchLabels);
  });

  test('the Role in kubernetes-lease.yaml grants access to only one Lease', async () => {
    const namespace = await apply('kubernetes-lease.yaml');
    const path = '{.spec.template.spec.serviceAccountName}';
    const name = await cluster().kubectl(`get deployment billing -n ${namespace} -o jsonpath=${path}`);
    const { directory, url } = await cluster().mount(namespace, name);
    const snippet = snippetsOfKind('pod')[0]!;
    const code = snippet.code
      .replaceAll(/(?<=inKubernetes\('[\w-]+')/g, `, ${JSON.stringify({ directory })}`)
      .replace('0 3 * * *', '* * * * * *');
    await using workspace = await Workspace.create();
    const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: `${cluster().port}` };
    const run = workspace.run([workspace.add({ ...snippet, code })], env);
    await run.says(/sending the report/);
    expect(withoutPauseWarnings(run.stderr)).toBe('');
    await expect(connected(url).open('another').read(new AbortController())).rejects.toThrow('403');
  });
});
