import { copyFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Project } from '../frameworks/project.ts';
import { Wine, windowsNode } from './wine.ts';

const node = (await windowsNode()) ?? '';
/** `set NODE_ENV=development && node service.mjs` leaves this space in the value. */
const LOCAL = { NODE_ENV: 'development ' };

describe.skipIf(node === '')('the packed package on Node for Windows', () => {
  let project: Project;
  let wine: Wine;
  const filesIn = (directory: string): string[] => readdirSync(join(project.root, directory));

  beforeAll(async () => {
    project = new Project();
    wine = new Wine(project.root);
    project.write('package.json', '{}');
    await project.install();
    for (const name of ['service.mjs', 'registry.mjs'])
      copyFileSync(new URL(name, import.meta.url), join(project.root, name));
    await wine.run(['winecfg', '-v', 'win10']);
  });

  afterAll(() => {
    wine.stop();
    project.remove();
  });

  test('the demo passes its checks', async () => {
    const output = await wine.run([node, 'node_modules/raftbeat/dist/cli/main.js', 'demo']);
    expect(output).toContain('Signals are emulated on Windows');
  });

  test('a compacted registry keeps every key, whatever the letter case of its path', async () => {
    for (const [at, name] of ['Raft', 'raft', 'Raft'].entries()) {
      expect(await wine.run([node, 'registry.mjs', `registry\\${name}`])).toContain(
        `${40 * (at + 1)} keys on win32`,
      );
      expect(filesIn('registry')).toContainEqual(expect.stringMatching(/\.base\.\d+$/));
    }
  });

  test('Ctrl+C stops the job, releases the lock and ends the process', async () => {
    const service = wine.start([node, 'service.mjs'], { ...LOCAL, RAFTBEAT_DATA_DIR: 'SIGINT' });
    await service.says('job started');
    service.signal('SIGINT');
    expect(await service.ended).toBe(1);
    expect(service.output()).toMatch(/job stopped\n$/);
    expect(filesIn('SIGINT')).toEqual(['raft-local']);
  });

  test.each([
    ['SIGHUP', 129],
    ['SIGBREAK', 149],
  ])('%s stops the job, releases the lock and exits with %i', async (signal, code) => {
    const service = wine.start([node, 'service.mjs', signal], { ...LOCAL, RAFTBEAT_DATA_DIR: signal });
    expect(await service.ended, service.output()).toBe(code);
    expect(service.output()).toMatch(/job stopped\n$/);
    expect(filesIn(signal)).toEqual(['raft-local']);
  });

  test('a paused process keeps its lock until it is killed', async () => {
    const env = { ...LOCAL, RAFTBEAT_DATA_DIR: 'paused' };
    const first = wine.start([node, 'service.mjs'], env);
    await first.says('job started');
    first.signal('SIGSTOP');
    await expect(wine.run([node, 'service.mjs', 'SIGHUP'], env)).rejects.toThrow('STORE_IN_USE');
    first.signal('SIGKILL');
    await first.ended;
    expect(await wine.start([node, 'service.mjs', 'SIGHUP'], env).ended).toBe(129);
  });

  test('a lower-case variable is used without a warning', async () => {
    const service = wine.start([node, 'service.mjs', 'SIGHUP'], { ...LOCAL, raftbeat_data_dir: 'lower' });
    await service.ended;
    expect(filesIn('lower')).toEqual(['raft-local']);
    expect(service.output()).not.toContain('ignoring');
  });

  test('a UTF-16 env file is rejected', async () => {
    writeFileSync(join(project.root, '.env'), '\uFEFFRAFTBEAT_DATA_DIR=data\r\n', 'utf16le');
    const service = wine.start([node, '--env-file=.env', 'service.mjs', 'SIGHUP'], LOCAL);
    expect(await service.ended).toBe(1);
    expect(service.output()).toContain('UTF-16');
  });
});
