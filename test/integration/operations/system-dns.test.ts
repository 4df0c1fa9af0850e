import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { canUnshare } from '../../support/namespaces.ts';

const OWN_MACHINE = ['--net', '--mount', 'sh', '-c'];
const canRun =
  canUnshare('tests of resolv.conf', '--net', '--mount') && (await isInstalled('ip', 'iproute2'));

test.runIf(canRun)('DNS discovery picks up changes to resolv.conf, including search domains', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'raftbeat-dns-'));
  try {
    const program = fileURLToPath(new URL('own-dns.ts', import.meta.url));
    const run = [process.execPath, program, join(folder, 'resolv.conf')];
    const command = [...OWN_MACHINE, 'ip link set lo up && exec "$0" "$@"', ...run];
    const { stdout } = await promisify(execFile)('unshare', command);
    expect(JSON.parse(stdout)).toEqual([[], ['10.0.0.1:7001'], ['10.0.0.1:7001']]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
