import { readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { readSettings } from '../../../src/env/settings.ts';
import { ignoredVariables } from '../../../src/env/variables.ts';
import { instanceThatPrints, startInstances } from './instances.ts';

const RAFTBEAT_SECRET = 'a secret of some length';
const read = (name: string) =>
  readFileSync(new URL(`../../../examples/deployment/${name}`, import.meta.url), 'utf8');

function optionsOf(env: Record<string, string>, HOSTNAME: string) {
  expect(ignoredVariables(env)).toEqual([]);
  expect(env).toHaveProperty('RAFTBEAT_SECRET');
  return readSettings({ ...env, RAFTBEAT_SECRET, HOSTNAME }, {}).options;
}

test('the example service hands over leadership on SIGTERM, and exits with an error when its disk fails', async () => {
  const instances = await startInstances('deployment/service.ts', 3, { RAFTBEAT_SECRET });
  const first = await instanceThatPrints(instances, /running the job/);
  for (const { run } of instances) await run.says(/is now the leader/);
  first.run.signal('SIGTERM');
  expect(await first.run.ends()).toBeNull();
  const second = await instanceThatPrints(
    instances.filter((each) => each !== first),
    /running the job/,
  );
  rmSync(second.directory, { recursive: true });
  expect(await second.run.ends()).toBe(1);
  expect(second.run.stderr).toContain('STORE_FAILED');
  expect(second.run.output).not.toContain(RAFTBEAT_SECRET);
});

test('the service listens on all interfaces even on a system without IPv6', async () => {
  const withoutIpv6 = `import { Server } from 'node:net';
    const { listen } = Server.prototype;
    Server.prototype.listen = function (...args) {
      if (args[0].host === '::' || args[1] === '::') throw new Error('EAFNOSUPPORT');
      return listen.apply(this, args);
    };`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(withoutIpv6)}`;
  const env = { NODE_OPTIONS, RAFTBEAT_SECRET, RAFTBEAT_BIND: '::' };
  const { ip } = await instanceThatPrints(
    await startInstances('deployment/service.ts', 1, env),
    /running the job/,
  );
  expect((await fetch(`http://${ip}/raft/is-leader`)).status).toBe(200);
});

test('the StatefulSet gives each pod its own address and a durable store, in any namespace', () => {
  const documents = parseAllDocuments(read('kubernetes.yaml')).map((document) => document.toJS());
  const of = (kind: string) => documents.find((each) => each.kind === kind);
  const [set, service] = [of('StatefulSet'), of('Service')];
  const [container] = set.spec.template.spec.containers;
  const env = Object.fromEntries(
    container.env.map(({ name, value }: Record<string, string>) => [name, value]),
  );
  for (let at = 0; at < set.spec.replicas; at++) {
    const pod = `${set.metadata.name}-${at}`;
    const options = optionsOf(env, pod);
    expect(options.ip).toBe(`${pod}.${service.metadata.name}:${container.ports[0].containerPort}`);
    expect(options.members).toHaveLength(set.spec.replicas);
  }
  expect(env['RAFTBEAT_DATA_DIR']).toBe(container.volumeMounts[0].mountPath);
  expect(container.command).toEqual(['node', 'service.js']);
  expect(container.readinessProbe).not.toHaveProperty('httpGet');
  expect(set.spec.serviceName).toBe(service.metadata.name);
  expect(service.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true });
  expect(service.spec.selector).toEqual(set.spec.template.metadata.labels);
  expect(of('PodDisruptionBudget').spec.minAvailable).toBe(Math.floor(set.spec.replicas / 2) + 1);
  expect(of('Secret')).toBeUndefined();
});

test('the Compose file gives each server its own address, and runs the witness without npx', () => {
  const { services } = parse(read('compose.yaml'), { merge: true });
  for (const name of ['billing-0', 'billing-1']) {
    const options = optionsOf(services[name].environment, services[name].hostname);
    expect(options.ip).toBe(`${name}:7001`);
    expect(options.members).toContainEqual({ ip: 'witness:7001', priority: 0 });
    expect(services.witness.command).toContain(`--preset ${options.preset}`);
  }
  expect(services.witness.command).toMatch(/^node /);
});

test.each(['compose.yaml', 'raftbeat-witness.service'])(
  'the witness in %s listens on all interfaces',
  (name) => {
    expect(read(name)).toMatch(/raftbeat witness .*--bind 0\.0\.0\.0 /);
  },
);

test.each(['kubernetes.yaml', 'kubernetes-lease.yaml', 'kubernetes-replicas.yaml'])(
  '%s starts Node directly, and waits for a new pod before it replaces the next',
  (name) => {
    const specs = parseAllDocuments(read(name)).map((document) => document.toJS().spec);
    const { minReadySeconds, template } = specs.find((spec) => spec?.template);
    expect(template.spec.containers[0].command[0]).toBe('node');
    expect(minReadySeconds).toBeGreaterThanOrEqual(30);
  },
);
