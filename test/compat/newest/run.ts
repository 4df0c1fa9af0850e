// Installs the newest optional peers and client libraries in a copy of the project, and runs their tests there.
import { execSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { ROOT } from '../../docs/documents.ts';

/** The packages that users pass to raftbeat or run beside it, other than its peer dependencies. */
const CLIENTS: readonly string[] = [
  '@nats-io/transport-node',
  '@nestjs/platform-express',
  '@opentelemetry/sdk-metrics',
  'amqplib',
  'bullmq',
  'execa',
  'ioredis',
  'mongodb',
  'mongoose',
  'mqtt',
  'pg',
  'redis',
  'signal-exit',
];

/** Path prefixes under `test/`. */
const TESTS: readonly string[] = [
  ...['nestjs', 'observe', 'replicas', 'schedule', 'stores', 'transports', 'workarounds'].map(
    (name) => `unit/${name}/`,
  ),
  ...['brokers', 'examples', 'processes', 'replicas'].map((name) => `integration/${name}/`),
  ...['mongo', 'mysql', 'faults/mongo', 'faults/mariadb', 'faults/postgres'].map(
    (name) => `integration/records/${name}`,
  ),
  'integration/docs/child-processes',
  'compat/newest/',
];

const copy = mkdtempSync(join(tmpdir(), 'raftbeat-newest-'));
process.once('exit', () => rmSync(copy, { recursive: true, force: true }));
cpSync(ROOT, copy, {
  recursive: true,
  filter: (path) => !['.git', 'node_modules', 'dist'].includes(basename(path)),
});

const manifest = JSON.parse(readFileSync(join(copy, 'package.json'), 'utf8'));
const names = [...Object.keys(manifest.peerDependencies), ...CLIENTS];

// The development tools need not accept the newest versions as their own peers.
run(
  `npm install --save-dev --legacy-peer-deps --no-audit --no-fund ${names.map((name) => `${name}@latest`).join(' ')}`,
);
for (const name of names)
  console.log(
    name,
    JSON.parse(readFileSync(join(copy, 'node_modules', name, 'package.json'), 'utf8')).version,
  );
run('npm run --silent build');
run(
  `npx vitest run --config test/vitest.config.ts --maxWorkers 100% ${TESTS.map((path) => `test/${path}`).join(' ')}`,
);

function run(command: string): void {
  execSync(command, { cwd: copy, stdio: 'inherit' });
}
