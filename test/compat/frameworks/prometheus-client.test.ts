// Tests the successor of prom-client.
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ROOT, readDocument } from '../../docs/documents.ts';
import { Project } from './project.ts';

const programFor = (client: string): string => `
  import { register } from '${client}';
  import { MemoryStore, RaftNode } from 'raftbeat';
  import { exportToPrometheus } from 'raftbeat/prometheus';

  async function main() {
    const raft = new RaftNode({ ip: 'billing', store: new MemoryStore(), preset: 'service' });
    const end = exportToPrometheus(raft, register);
    await raft.elect();
    await register.metrics(); // a second scrape must not add to the counters
    console.log(await register.metrics());
    end();
    console.log('left:', register.getMetricsAsArray().length);
    await raft.stop();
  }
  main();`;

test("metrics reach @prometheus-io/client after the manual's command", async () => {
  const project = new Project();
  onTestFinished(() => project.remove());
  project.write('package.json', '{ "private": true }');
  await project.install('@prometheus-io/client', '@types/node@26');
  const [, packages] = /^npm install (.*@prometheus-io.*)$/m.exec(
    readDocument('src/docs/monitoring.md').text,
  )!;
  await project.exec('npm', 'install', ...packages!.split(' '));
  await project.exec('npm', 'ls', '--all');
  expect(JSON.parse(project.read('node_modules/prom-client/package.json')).name).toBe(
    '@prometheus-io/client',
  );

  // The alias is a second copy of the package, and an application may take its registry from either copy.
  project.write('alias.mts', programFor('prom-client'));
  project.write('direct.mts', programFor('@prometheus-io/client'));
  project.write('direct.cts', programFor('@prometheus-io/client'));
  const compilerOptions = { strict: true, module: 'NodeNext', types: ['node'], skipLibCheck: true };
  project.write('tsconfig.json', JSON.stringify({ compilerOptions }));
  await project.exec('node', join(ROOT, 'node_modules/@typescript/native/bin/tsc'));
  for (const file of ['alias.mjs', 'direct.mjs', 'direct.cjs']) {
    const output = await project.exec('node', file);
    expect(output, file).toContain('raftbeat_leader{ip="billing"} 1\n');
    expect(output, file).toContain('raftbeat_elections_won_total{ip="billing"} 1\n');
    expect(output, file).toContain('raftbeat_errors_total{ip="billing",code="JOB_FAILED"} 0\n');
    expect(output, file).toContain('left: 0\n');
  }
});
