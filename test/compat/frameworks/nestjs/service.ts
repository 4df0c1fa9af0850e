// Tests the generated application, to which `scaffold` has added a job and the dashboard.
import { mkdtempSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freeAddresses } from '../../../support/ports.ts';
import type { Project } from '../project.ts';

/** Returns the environment of a one-node cluster, which elects itself at once and outlasts any stall. */
export async function singleNode(project: Project) {
  const [address, http] = await freeAddresses(2);
  return {
    RAFTBEAT_ADDRESS: address,
    RAFTBEAT_MEMBERS: address,
    RAFTBEAT_SECRET: 'the secret of a test cluster',
    RAFTBEAT_DATA_DIR: mkdtempSync(join(project.root, 'data-')),
    RAFTBEAT_TIMEOUT_MS: '30000',
    PORT: http?.split(':')[1],
  };
}

export function testJest(project: Project): void {
  const jest = (script: string, ...args: string[]) =>
    project.exec(
      'npm',
      'run',
      script,
      '--',
      '--no-watchman',
      '--testTimeout=120000',
      `--cacheDirectory=${join(project.root, 'node_modules/.jest')}`,
      ...args,
    );

  test('the stock unit test passes', async () => {
    expect(await jest('test')).toMatch(/Tests: +1 passed, 1 total/);
  });

  test('e2e suites pass in parallel, create no files, and run jobs only with enabled: true', async () => {
    project.write('test/second.e2e-spec.ts', project.read('test/app.e2e-spec.ts'));
    const before = readdirSync(project.root);
    expect(await jest('test:e2e', '--maxWorkers=2')).toMatch(/Tests: +4 passed, 4 total/);
    expect(readdirSync(project.root)).toEqual(before);
  });

  test('Jest finds no open handles', async () => {
    expect(await jest('test:e2e', '--detectOpenHandles', 'test/app')).not.toContain('open handle');
  });
}

export function testService(project: Project): void {
  test.each([
    ['Europe/Berlin', 'Europe/Berlin'],
    ['', 'UTC'],
  ])('with TZ=%s, a ported job runs in %s, and a failing run starts once', async (TZ, zone) => {
    const service = project.start(['node', 'dist/main.js'], { ...(await singleNode(project)), TZ });
    const [, first, second] = await service.says(/report for (\S+)\n.*?report for (\S+)\n/s);
    expect(second).not.toBe(first);
    expect(service.output).toContain(` in ${zone}) next runs at`);
    await service.says(new RegExp(`gave up on the run for ${first}; attempt 1 of 1 failed: no mail server`));
  });

  test('beside a running service, a script with RAFTBEAT_DISABLED=1 runs no job and exits', async () => {
    const env = await singleNode(project);
    // A real instance inherits these variables if a test starts it.
    await project
      .start(['node', 'dist/main.js'], { ...env, JEST_WORKER_ID: '1', NODE_ENV: 'test' })
      .says(/report for/);
    for (const scriptEnv of [env, { NODE_ENV: 'production' }]) {
      const script = project.start(['node', 'dist/script.js'], { ...scriptEnv, RAFTBEAT_DISABLED: '1' });
      expect(await script.ends(), script.output).toBe(0);
      expect(script.output).toMatch(/switched off, because RAFTBEAT_DISABLED is set.*script finished/s);
      expect(script.output).not.toMatch(/report for|polling/);
    }
    const enabled = project.start(['node', 'dist/script.js'], env);
    expect(await enabled.ends()).toBe(1);
    expect(enabled.output).toContain('STORE_IN_USE');
  });

  test("the dashboard uses the application's authorization", async () => {
    const env = await singleNode(project);
    const service = project.start(['node', 'dist/main.js'], env);
    await Promise.all([service.says(/listening\n/), service.says(/polling/), service.says(/report for/)]);
    const ask = (role: string, query: string, method = 'GET') =>
      fetch(`http://127.0.0.1:${env.PORT}/jobs${query}`, {
        method,
        headers: { 'x-role': role, 'x-raftbeat': '1' },
      });
    const pause = '?action=pause&schedule=Reports.send';
    expect(await (await ask('viewer', '')).text()).toContain('<title>raftbeat</title>');
    expect((await ask('guest', '?json')).status).toBe(403);
    expect((await ask('viewer', pause, 'POST')).status).toBe(403);
    expect((await ask('admin', pause, 'POST')).status).toBe(200);
    expect(await (await ask('viewer', '?json')).json()).toMatchObject({
      schedules: [{ name: 'Reports.send', pausedAtMs: expect.any(Number) }],
    });
  });
}
