import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { buildProgram } from '../../support/bundled.js';
import { until } from '../../support/runs.js';
import { freeAddresses } from '../../unit/transports/ports.js';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const CONFIG = join(ROOT, 'examples/deployment/ecosystem.config.cjs');
/** Below the packages, so that the service finds them. */
const PLACE = join(ROOT, 'node_modules/.cache/raftbeat');
const PM2 = join(PLACE, 'pm2/node_modules/pm2/bin/pm2');
const run = promisify(execFile);

/** Whether there is a pm2; under `CI`, where nobody minds, it is installed. */
async function hasPm2(): Promise<boolean> {
  if (existsSync(PM2)) return true;
  const install = ['install', '--prefix', join(PLACE, 'pm2'), '--no-audit', '--no-fund', 'pm2'];
  if (process.env['CI'] !== undefined) return run('npm', install).then(() => true);
  console.warn(`skipped: what needs pm2, which is not installed (npm ${install.join(' ')})`);
  return false;
}

test.skipIf(!(await hasPm2()))('Of three peers that pm2 reloads two are there at any time', async () => {
  mkdirSync(PLACE, { recursive: true });
  const folder = mkdtempSync(join(PLACE, 'pm2-site-'));
  const pm2 = (...args: readonly string[]) =>
    run(process.execPath, [PM2, ...args], {
      cwd: folder,
      env: { ...process.env, PM2_HOME: join(folder, 'home') },
    });
  const addresses = await freeAddresses(6);
  const portOf = (at: number): string => addresses[at]?.split(':')[1] ?? '';
  const ports = [0, 1, 2].map(portOf);
  const isThere = (port: string): Promise<boolean> =>
    fetch(`http://127.0.0.1:${port}/raft/peer`).then(
      ({ ok }) => ok,
      () => false,
    );
  const countThere = async (): Promise<number> =>
    (await Promise.all(ports.map(isThere))).filter(Boolean).length;
  try {
    await buildProgram(join(ROOT, 'examples/deployment/service.ts'), join(folder, 'service.mjs'));
    writeFileSync(
      join(folder, 'peers.json'),
      JSON.stringify(ports.map((port, at) => ({ ip: `billing-${at}`, address: `127.0.0.1:${port}` }))),
    );
    const own = [0, 1, 2].map((at) => ({
      PORT: portOf(at),
      ADMIN_PORT: portOf(at + 3),
      DATA: join(folder, `${at}`),
    }));
    writeFileSync(
      join(folder, 'ecosystem.config.cjs'),
      `const { apps } = require(${JSON.stringify(CONFIG)});
const own = ${JSON.stringify(own)};
const merged = (app, at) => ({ ...app, script: 'service.mjs', env: { ...app.env, ...own[at] } });
module.exports = { apps: apps.map(merged) };`,
    );
    await pm2('start', 'ecosystem.config.cjs');
    await until(
      async () => (await countThere()) === 3,
      () => 'three peers',
    );
    let isOver = false;
    const reloading = pm2('reload', 'billing', '--parallel', '1').finally(() => {
      isOver = true;
    });
    const counts = new Set<number>();
    while (!isOver) counts.add(await countThere());
    await reloading;
    expect([...counts].sort()).toEqual([2, 3]);
  } finally {
    await pm2('kill');
    rmSync(folder, { recursive: true, force: true });
  }
});
