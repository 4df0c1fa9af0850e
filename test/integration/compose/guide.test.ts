// Runs the Compose commands of deployment.md on this machine's Docker engine. Each test continues where the
// previous one ended. The base image and the build cache are left in place, because other builds share them.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { NPM_ENV } from '../../support/extra-certificates.ts';
import { reportSkip } from '../../support/skips.ts';
import { tarball } from '../../support/tarball.ts';

/** Includes the download of the base image. */
const SETUP_TIMEOUT_MS = 900_000;
const POLL = { interval: 1_000 };
/** Compose names a project after its directory. */
const PROJECT = `raftbeat-test-${randomUUID().slice(0, 8)}`;
const DIRECTORY = join(tmpdir(), PROJECT);
const IN_PROJECT = `--quiet --filter label=com.docker.compose.project=${PROJECT}`;

/** Runs a script in a new shell, and returns its output. */
async function sh(script: string, { cwd = DIRECTORY, timeout = 120_000 } = {}): Promise<string> {
  const env = { ...process.env, ...NPM_ENV };
  return (await promisify(execFile)('sh', ['-ec', script], { cwd, env, timeout })).stdout.trim();
}

const logsOf = (service: string) => sh(`docker compose logs --no-color ${service}`);

/** Returns the server of each start of the job, in the order of the fencing tokens. */
async function jobStarts(): Promise<string[]> {
  const starts = [...(await logsOf('')).matchAll(/(billing-\d).*running the job with token (\d+)/g)];
  return starts.sort((a, b) => Number(a[2]) - Number(b[2])).map(([, server = '']) => server);
}

/** Waits until there is a leader and all three nodes can vote. */
async function settle() {
  const gate =
    'docker compose exec -T witness node_modules/.bin/raftbeat state --voters --strict witness:7001';
  await expect.poll(() => sh(gate), POLL).toContain('witness:7001');
  const starts = await jobStarts();
  const leader = starts.at(-1) ?? '';
  return { starts, leader, follower: leader === 'billing-0' ? 'billing-1' : 'billing-0' };
}

const hasEngine = await sh('docker compose version; docker version', { cwd: tmpdir() }).then(
  () => true,
  () => false,
);
if (!hasEngine) reportSkip('the Compose test, which needs a running Docker engine and docker compose');

describe.skipIf(!hasEngine)("the deployment guide's Compose project", () => {
  let ownsImage = false;

  beforeAll(async () => {
    mkdirSync(DIRECTORY);
    if ((await sh('docker image ls --quiet billing:latest')) !== '')
      throw new Error("the guide's commands would replace your image billing:latest; rename or remove it");
    ownsImage = true;
    copyFileSync(tarball(), join(DIRECTORY, basename(tarball())));
    const [, commands] = /^```sh\n([^`]*compose up[^`]*)```/m.exec(
      readDocument('src/docs/deployment.md').text,
    )!;
    // Install this checkout, even if the guide installs the published package.
    const script = commands!.replace(/npm install \S*raftbeat\S*/, `npm install ./${basename(tarball())}`);
    await sh(script, { timeout: SETUP_TIMEOUT_MS });
  }, SETUP_TIMEOUT_MS + 10_000);

  afterAll(async () => {
    // This does not use Compose, which fails if the commands have left an incomplete project.
    await sh(`for id in $(docker container ls --all ${IN_PROJECT}); do docker rm --force $id; done
      for id in $(docker volume ls ${IN_PROJECT}); do docker volume rm $id; done
      for id in $(docker network ls ${IN_PROJECT}); do docker network rm $id; done`);
    if (ownsImage) await sh('docker image rm --force billing:latest');
    rmSync(DIRECTORY, { recursive: true });
  });

  test('runs this checkout, and not a published version', async () => {
    const { packages } = JSON.parse(await sh('docker compose exec -T witness cat package-lock.json'));
    expect(packages['node_modules/raftbeat'].resolved).toBe(`file:${basename(tarball())}`);
  });

  test('elects a server, which runs the job', async () => {
    expect((await settle()).leader).toMatch(/^billing-[01]$/);
  });

  test('has an image that starts Node directly, as the user node, and lacks the secret', async () => {
    const config = JSON.parse(await sh("docker image inspect --format '{{json .Config}}' billing"));
    expect(config).toMatchObject({ Cmd: ['node', 'service.js'], User: 'node' });
    expect(readFileSync(join(DIRECTORY, '.env'), 'utf8')).toMatch(/^RAFTBEAT_SECRET=\w{64}$/m);
    await sh('docker compose exec -T witness touch new node_modules/new /data/new');
    const files = (await sh('docker compose exec -T witness ls -A')).split('\n');
    expect(files).toContain('service.js');
    expect(files).not.toContain('.env');
  });

  test('hands over when the leader is stopped', async () => {
    const { starts, leader, follower } = await settle();
    await sh(`docker compose stop ${leader}`);
    await expect.poll(jobStarts, POLL).toEqual([...starts, follower]);
    const logs = await logsOf(leader);
    await sh(`docker compose start ${leader}`);
    expect(logs).toContain(`${leader}:7001 is no longer the leader, because it is shutting down`);
    expect(logs).not.toContain('could not transfer');
  });

  test('fails over when the leader is killed', async () => {
    const { starts, leader, follower } = await settle();
    await sh(`docker compose kill ${leader}`);
    await expect.poll(jobStarts, POLL).toEqual([...starts, follower]);
  });

  test('can be taken down from a new shell', async () => {
    const containers = `docker container ls --all ${IN_PROJECT}`;
    expect((await sh(containers)).split('\n')).toHaveLength(3);
    await sh('docker compose down');
    expect(await sh(containers)).toBe('');
  });
});
