// Real nodes with the default timeouts all stop during a run, which finishes without a quorum.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { buildProgram } from '../../support/bundled.ts';
import { hasPm2, PM2, pm2Env } from '../../support/pm2.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/** Inside node_modules, so that the service can resolve its imports. */
const CACHE_DIR = join(ROOT, 'node_modules/.cache/raftbeat');
const ONCE = ['began 1', 'finished 1', 'stored 1'];
/** Enough for a stop, a boot and an election. */
const RESTART = { timeout: 90_000 };

async function newSite(folder: string) {
  const worker = fileURLToPath(new URL('full-restart-worker.ts', import.meta.url));
  await buildProgram(worker, join(folder, 'service.mjs'));
  const ids = await freeAddresses(3);
  const env = {
    NODE_ENV: 'production',
    RAFTBEAT_MEMBERS: ids.join(),
    RAFTBEAT_SECRET: randomUUID(),
    RAFTBEAT_DATA_DIR: join(folder, 'data'),
  };
  const path = join(folder, 'events');
  const events = () => (existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : []);
  const untilRunning = async () => {
    await expect.poll(events, RESTART).toEqual(['began 1']);
    writeFileSync(join(folder, 'restarting'), '');
  };
  return { ids, env, events, untilRunning };
}

function newFolder() {
  mkdirSync(CACHE_DIR, { recursive: true });
  return mkdtempDisposableSync(join(CACHE_DIR, 'full-restart-'));
}

test('a run takes place once if all nodes stop with a kill timeout of 10 s', {
  timeout: 180_000,
}, async () => {
  using folder = newFolder();
  await using nodes = new AsyncDisposableStack();
  const { ids, env, events, untilRunning } = await newSite(folder.path);
  const startAll = () =>
    ids.map((id) => nodes.use(new Run(['service.mjs'], { ...env, RAFTBEAT_ADDRESS: id }, folder.path)));
  const before = startAll();
  await untilRunning();
  for (const node of before) node.signal('SIGTERM');
  AbortSignal.timeout(10_000).onabort = () => {
    for (const node of before) node.signal('SIGKILL');
  };
  await Promise.all(before.map((node) => node.ends()));
  startAll();
  await expect.poll(events, RESTART).toEqual(ONCE);
});

test.skipIf(!(await hasPm2()))(
  'a run takes place once through pm2 restart, with a boot of 12 s',
  { timeout: 180_000 },
  async () => {
    using folder = newFolder();
    const { env, events, untilRunning } = await newSite(folder.path);
    const options = { cwd: folder.path, env: pm2Env(join(folder.path, 'home')) };
    const pm2 = (...args: string[]) => promisify(execFile)(process.execPath, [PM2, ...args], options);
    const [app] = createRequire(import.meta.url)(join(ROOT, 'examples/deployment/ecosystem.config.cjs')).apps;
    const apps = [{ ...app, script: 'service.mjs', env: { ...env, BOOT_MS: '12000' } }];
    writeFileSync(join(folder.path, 'apps.json'), JSON.stringify({ apps }));
    try {
      await pm2('start', 'apps.json');
      await untilRunning();
      await pm2('restart', app.name);
      await expect.poll(events, RESTART).toEqual(ONCE);
    } finally {
      await pm2('kill');
    }
  },
);
