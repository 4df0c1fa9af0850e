// Runs the pm2 example that has web workers beside one job process, with the commands of its comments.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../../docs/documents.ts';
import { hasPm2, PM2, pm2Env } from '../../support/pm2.ts';
import { freeAddresses } from '../../support/ports.ts';

const CONFIG = 'one-machine.config.cjs';
/** This is inside the package, so that an import of `raftbeat` resolves to its build. */
const PARENT = join(ROOT, 'test/docs/.snippets');
const read = (name: string): string => readFileSync(join(ROOT, 'examples/deployment', name), 'utf8');

/** A run that ignores its signal, and outlasts pm2's default kill timeout of 1.6 s. */
const SLOW_RUN = `
  const { appendFileSync } = await import('node:fs');
  const record = (event) => appendFileSync('runs', [event, run.scheduledAt.getTime(), process.pid].join() + '\\n');
  record('begin');
  await new Promise((resolve) => setTimeout(resolve, 3_000));
  record('end');`;

async function newSite() {
  mkdirSync(PARENT, { recursive: true });
  const folder = mkdtempSync(join(PARENT, 'pm2-'));
  const env = pm2Env(join(folder, 'home'));
  const pm2 = (...args: string[]) =>
    promisify(execFile)(process.execPath, [PM2, ...args], { cwd: folder, env });
  onTestFinished(async () => {
    await pm2('kill');
    rmSync(folder, { recursive: true, force: true });
  });
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  const lines = (name: string) => readFileSync(join(folder, name), 'utf8').split('\n').filter(Boolean);
  const [address = ''] = await freeAddresses(1);
  const data = join(folder, 'data');
  write(CONFIG, read(CONFIG).replace("'/var/lib/billing'", JSON.stringify(data)));
  write('jobs.mjs', read('jobs.mjs').replace(/console\.log\('sending.*/, SLOW_RUN));
  write(
    'web.mjs',
    `import { createServer } from 'node:http';
    createServer((req, res) => res.end('ok')).listen(${address.split(':')[1]}, '127.0.0.1');`,
  );
  write('runs', '');
  return {
    data,
    pm2,
    lines,
    runs: () => lines('runs').map((line) => line.split(',')),
    get: async () => (await fetch(`http://${address}`)).text(),
    follow: (step: string) => pm2(...new RegExp(`${step}: +pm2 (.*)`).exec(read(CONFIG))![1]!.split(' ')),
  };
}

describe.skipIf(!(await hasPm2()))(CONFIG, () => {
  test('each run takes place once, through scaling and a deploy in mid-run', async () => {
    const { pm2, runs, get, follow } = await newSite();
    const pidsThat = (event: string) => runs().flatMap(([name, , pid]) => (name === event ? [pid] : []));
    const nextRun = () =>
      expect.poll(() => pidsThat('begin').length).toBeGreaterThan(pidsThat('begin').length);
    await follow('Start');
    await nextRun();
    await follow('Scale');
    await pm2('scale', 'web', '1');
    await nextRun();
    expect(new Set(pidsThat('begin')).size).toBe(1);
    await follow('Deploy');
    await expect.poll(() => new Set(pidsThat('end')).size).toBe(2);
    expect(await get()).toBe('ok');
    await pm2('stop', 'jobs');

    const begun = runs().filter(([event]) => event === 'begin');
    expect(runs()).toEqual(begun.flatMap(([, ...run]) => ['begin', 'end'].map((event) => [event, ...run])));
    expect(new Set(begun.map(([, scheduledAt]) => scheduledAt)).size).toBe(begun.length);
  });

  test('pm2 restarts a job process whose start has failed', async () => {
    const { data, lines, runs, follow } = await newSite();
    // A file in place of the data directory makes the start fail.
    writeFileSync(data, '');
    await follow('Start');
    await expect.poll(() => lines('home/logs/jobs-error.log').join()).toContain('RaftError');
    rmSync(data);
    await expect.poll(runs).not.toEqual([]);
  });
});
