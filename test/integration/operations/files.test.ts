import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';

const FOLDER = fileURLToPath(new URL('../../../examples/deployment/', import.meta.url));
const run = promisify(execFile);

test.skipIf(!(await isInstalled('systemd-analyze', 'systemd')))(
  'the systemd units are valid and have no restart limit',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'raftbeat-units-'));
    try {
      for (const name of ['raftbeat@.service', 'raftbeat-witness.service']) {
        const unit = readFileSync(join(FOLDER, name), 'utf8');
        expect(unit).toMatch(/^StartLimitIntervalSec=0$/m);
        // Substitute Node, because the real executables are not installed on the test machine.
        writeFileSync(join(folder, name), unit.replace(/^ExecStart=\S+/m, `ExecStart=${process.execPath}`));
        const { stdout, stderr } = await run('systemd-analyze', ['verify', join(folder, name)]);
        expect(stdout + stderr).toBe('');
      }
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
);

test("the service's unit sends SIGTERM only to Node, which it starts directly", () => {
  const unit = readFileSync(join(FOLDER, 'raftbeat@.service'), 'utf8');
  expect(unit).toMatch(/^KillMode=mixed$/m);
  expect(unit).toMatch(/^ExecStart=\/usr\/bin\/node /m);
});

test.skipIf(!(await isInstalled('docker-compose')))(
  'the Compose file is valid and defines two servers and a witness',
  async () => {
    const env = { ...process.env, RAFTBEAT_SECRET: 'a secret of some length' };
    const args = ['-f', join(FOLDER, 'compose.yaml'), 'config', '--services'];
    const { stdout } = await run('docker-compose', args, { env });
    expect(stdout.trim().split('\n').sort()).toEqual(['billing-0', 'billing-1', 'witness']);
  },
);
