import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { buildProgram } from '../../support/bundled.ts';
import { hasPm2, PM2, pm2Env } from '../../support/pm2.ts';
import { freeAddresses } from '../../support/ports.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const CONFIG = join(ROOT, 'examples/deployment/ecosystem.config.cjs');
/**
 * The directory for the test's files. It is inside node_modules, so that the service can resolve its imports.
 */
const CACHE_DIR = join(ROOT, 'node_modules/.cache/raftbeat');
const run = promisify(execFile);

/** Creates a folder for a service, with a pm2 daemon of its own. The example's absolute paths move into it. */
async function newSite(workers: number) {
  mkdirSync(CACHE_DIR, { recursive: true });
  const folder = mkdtempSync(join(CACHE_DIR, 'pm2-site-'));
  const pm2 = (...args: readonly string[]) =>
    run(process.execPath, [PM2, ...args], { cwd: folder, env: pm2Env(join(folder, 'home')) });
  const [app] = createRequire(import.meta.url)(CONFIG).apps;
  const env = { ...app.env, RAFTBEAT_MEMBERS: (await freeAddresses(workers)).join() };
  for (const name of ['RAFTBEAT_SECRET_FILE', 'RAFTBEAT_DATA_DIR']) {
    env[name] = join(folder, env[name]);
    mkdirSync(dirname(env[name]), { recursive: true });
  }
  writeFileSync(env.RAFTBEAT_SECRET_FILE, `${randomUUID()}\n`);
  return { folder, pm2, app: { ...app, script: 'service.mjs', instances: workers, env } };
}

test.skipIf(!(await hasPm2()))(
  'pm2 reloads a cluster-mode service without crashes or overlapping jobs',
  async () => {
    const { folder, pm2, app } = await newSite(3);
    const events = (...names: string[]) =>
      readFileSync(join(folder, 'events'), 'utf8')
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line))
        .filter(({ event }) => names.includes(event));
    const isLeading = () => {
      const last = events('begin', 'end').at(-1);
      return (
        last?.event === 'begin' &&
        events('started')
          .slice(-3)
          .some(({ pid }) => pid === last.pid)
      );
    };
    try {
      await buildProgram(
        fileURLToPath(new URL('pm2-worker.ts', import.meta.url)),
        join(folder, 'service.mjs'),
      );
      writeFileSync(join(folder, 'apps.json'), JSON.stringify({ apps: [app] }));
      await pm2('start', 'apps.json');
      await expect.poll(isLeading).toBe(true);
      for (const [at, flags] of [['--parallel', '1'], []].entries()) {
        await pm2('reload', 'billing', ...flags);
        await expect.poll(() => events('started').length).toBe(6 + 3 * at);
        await expect.poll(isLeading).toBe(true);
      }
      expect(events('spawned')).toHaveLength(9);
      const tokens = events('begin').map(({ token }) => token);
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
      expect(
        events('begin', 'end')
          .map(({ event }) => event)
          .join(),
      ).toMatch(/^(begin,end,){2,}begin$/);
    } finally {
      await pm2('kill');
      rmSync(folder, { recursive: true, force: true });
    }
  },
);

test.skipIf(!(await hasPm2()))('pm2 restarts a cluster-mode worker whose start has failed', async () => {
  const { folder, pm2, app } = await newSite(1);
  try {
    await buildProgram(join(ROOT, 'examples/deployment/service.ts'), join(folder, 'service.mjs'));
    const apps = [{ ...app, log_file: 'log', merge_logs: true }];
    const log = () => readFileSync(join(folder, 'log'), 'utf8');
    writeFileSync(join(folder, 'apps.json'), JSON.stringify({ apps }));
    // A file in place of the data directory makes the start fail.
    writeFileSync(app.env.RAFTBEAT_DATA_DIR, '');
    await pm2('start', 'apps.json');
    await expect.poll(log).toContain('RaftError');
    rmSync(app.env.RAFTBEAT_DATA_DIR);
    await expect.poll(log).toContain('running the job');
  } finally {
    await pm2('kill');
    rmSync(folder, { recursive: true, force: true });
  }
});

test.skipIf(!(await hasPm2()))(
  "after a refusal, the error's pm2 commands give every worker the corrected variables",
  async () => {
    const { folder, pm2, app } = await newSite(3);
    const configure = (env: object) => {
      const apps = [{ ...app, env: { ...app.env, ...env }, log_file: 'log', merge_logs: true }];
      writeFileSync(join(folder, 'ecosystem.config.cjs'), `module.exports = ${JSON.stringify({ apps })};`);
    };
    const log = () => readFileSync(join(folder, 'log'), 'utf8');
    try {
      await buildProgram(join(ROOT, 'examples/deployment/service.ts'), join(folder, 'service.mjs'));
      configure({ RAFTBEAT_DATA_DIR: 'data' });
      await pm2('start', 'ecosystem.config.cjs');
      await expect.poll(log).toMatch(/must be an absolute path.*"pm2 /);
      configure({});
      const [, commands = ''] = /"(pm2 .*?)"/.exec(log()) ?? [];
      for (const command of commands.split(' && ')) await pm2(...command.split(' ').slice(1));
      // The first election needs every member.
      await expect.poll(log).toContain('running the job');
      expect(existsSync(join(folder, 'data'))).toBe(false);
    } finally {
      await pm2('kill');
      rmSync(folder, { recursive: true, force: true });
    }
  },
);
