// Runs the manual's Express transport in three processes, on the packed package.
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { expect, test } from 'vitest';
import { ROOT, snippetsOfKind } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { canUnshare } from '../../support/namespaces.ts';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run, until } from '../../support/runs.ts';
import { tarball } from '../../support/tarball.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const canMount = canUnshare('tests of full disks', '--mount');

const PEER_TOKEN = 'a token for this test';

/** Added to the manual's program: a subscriber that knows only the events, and routes for the test. */
const PROBE = `
let announced = null;
const ownEvents = [];
const errors = [];
for (const name of ['makeLeader', 'leaderLost'])
  raft.on(name, ({ leader }) => {
    announced = name === 'makeLeader' ? leader.ip : null;
    if (leader.ip === raft.ip) ownEvents.push(name);
  });
raft.on('error', ({ code }) => errors.push(code));
app.get('/view', (_, res) => {
  const isLeader = raft.isLeader();
  res.json({ isLeader, announced, ownEvents, errors, state: raft.state, keys: raft.keys().length });
});
app.post('/write', async (_, res) => {
  const writes = ['a', 'b', 'c'].map((key) => raft.publish(key, '\\u6c49'.repeat(60_000)));
  res.json((await Promise.allSettled(writes)).every(({ status }) => status === 'fulfilled'));
});
app.post('/fill-disk', async (_, res) => {
  const { writeFile } = await import('node:fs/promises');
  const path = process.env.RAFTBEAT_DATA_DIR + '/filler';
  res.json(await writeFile(path, Buffer.alloc(8 * 2 ** 20)).catch(({ code }) => code));
});
`;

interface View {
  readonly isLeader: boolean;
  /** The leader according to the events. */
  readonly announced: string | null;
  /** The events about the node's own leadership. */
  readonly ownEvents: readonly string[];
  readonly errors: readonly string[];
  readonly state: string;
  readonly keys: number;
}

/** Unpacks the package into `directory`, and writes the program. The registry makes a leader use its disk. */
function install(directory: string): void {
  const modules = join(directory, 'node_modules');
  mkdirSync(join(modules, 'raftbeat'), { recursive: true });
  execFileSync('tar', ['-xzf', tarball(), '--strip-components=1', '-C', join(modules, 'raftbeat')]);
  for (const name of ['debug', 'eventemitter3', 'express'])
    symlinkSync(join(ROOT, 'node_modules', name), join(modules, name), 'junction');
  const source = (snippetsOfKind('express')[0]?.code ?? '')
    .replace('fromEnv({ transport })', 'fromEnv({ transport, registry: true })')
    .replace('await raft.start();', `${PROBE}await raft.start();`);
  writeFileSync(join(directory, 'main.mjs'), transformSync(source, { loader: 'ts', target: 'node26' }).code);
}

async function post(ip: string, path: string): Promise<unknown> {
  return (await fetch(`http://${ip}${path}`, { method: 'POST' })).json();
}

function viewOf(ip: string): Promise<View | null> {
  return fetch(`http://${ip}/view`)
    .then((response) => response.json() as Promise<View>)
    .catch(() => null);
}

async function startCluster({ hasSmallDisks = false, timeoutMs = STEADY_TIMEOUT_MS } = {}) {
  const [directory, remove] = await makeDirectory();
  const ips = await freeAddresses(3);
  const runs = new Map<string, Run>();
  cleanups.push(async () => {
    await Promise.all([...runs.values()].map((run) => run[Symbol.asyncDispose]()));
    await remove();
  });
  install(directory);

  const start = (ip: string): void => {
    const [HOST, PORT] = ip.split(':');
    const data = join(directory, `data-${PORT}`);
    mkdirSync(data, { recursive: true });
    const env = {
      HOST,
      PORT,
      PEER_TOKEN,
      RAFTBEAT_ADDRESS: ip,
      RAFTBEAT_MEMBERS: ips.join(),
      RAFTBEAT_DATA_DIR: data,
      RAFTBEAT_TIMEOUT_MS: String(timeoutMs),
    };
    const mounted = ['--mount', 'sh', '-c', 'mount -t tmpfs -o size=4m tmpfs "$0" && exec "$@"', data];
    const run = hasSmallDisks
      ? new Run([...mounted, process.execPath, 'main.mjs'], env, directory, 'unshare')
      : new Run(['main.mjs'], env, directory);
    runs.set(ip, run);
  };
  const output = (): string => [...runs.values()].map((run) => run.output).join('\n');

  /** Waits until one node leads and every subscriber names it, and returns that node. */
  const agreedLeader = async (absent?: string): Promise<string> => {
    const running = ips.filter((ip) => ip !== absent);
    let views: readonly (View | null)[] = [];
    const leader = await until(
      async () => {
        views = await Promise.all(running.map(viewOf));
        const found = running.find((_, at) => views[at]?.isLeader);
        return found !== undefined && views.every((view) => view?.announced === found) && found;
      },
      () => `agreement in ${JSON.stringify(views)}\n${output()}`,
    );
    for (const view of views) expectEventsToMatch(view as View);
    return leader;
  };

  for (const ip of ips) start(ip);
  return { ips, start, agreedLeader, output, runOf: (ip: string) => runs.get(ip) as Run };
}

/** Each leadership has ended with exactly one `leaderLost`, except the current one. */
function expectEventsToMatch({ ownEvents, isLeader }: View): void {
  expect(ownEvents.join('').replaceAll('makeLeaderleaderLost', '')).toBe(isLeader ? 'makeLeader' : '');
}

test('subscribers agree with isLeader() after a deploy, kill -9 and a pause', async () => {
  // A short timeout is enough, because the checks hold however often the leader changes.
  const { ips, start, agreedLeader, runOf } = await startCluster({ timeoutMs: 2_000 });
  await agreedLeader();

  for (const ip of ips) {
    const run = runOf(ip);
    run.signal('SIGTERM');
    await run.ends();
    const count = (text: string): number => run.lines.filter((line) => line === `${ip} ${text}`).length;
    expect(count('no longer leads'), run.output).toBe(count('is the leader'));
    await agreedLeader(ip);
    start(ip);
    await agreedLeader();
  }

  const killed = await agreedLeader();
  runOf(killed).signal('SIGKILL');
  await runOf(killed).ends();
  await agreedLeader(killed);
  start(killed);

  const paused = await agreedLeader();
  runOf(paused).signal('SIGSTOP');
  await agreedLeader(paused);
  runOf(paused).signal('SIGCONT');
  await agreedLeader();
  expect((await viewOf(paused))?.ownEvents).toContain('leaderLost');
});

test.runIf(canMount)("subscribers agree with isLeader() after the leader's disk fills up", async () => {
  const { agreedLeader, output } = await startCluster({ hasSmallDisks: true });
  const full = await agreedLeader();
  expect(await post(full, '/fill-disk')).toBe('ENOSPC');
  await post(full, '/write');
  await until(async () => (await viewOf(full))?.errors.includes('STORE_FAILED') === true, output);
  await agreedLeader(full);
  const view = (await viewOf(full)) as View;
  expect(view.isLeader).toBe(false);
  expectEventsToMatch(view);
  expect(view.state).not.toBe('LEADER');
});

test("the route needs the token, and carries messages above Express's default limit", async () => {
  const { ips, agreedLeader, output } = await startCluster();
  const leader = await agreedLeader();
  for (const headers of [{}, { authorization: 'Bearer another token' }])
    expect((await fetch(`http://${leader}/internal/raft`, { method: 'POST', headers })).status).toBe(401);
  expect(await post(leader, '/write')).toBe(true);
  for (const ip of ips) await until(async () => (await viewOf(ip))?.keys === 3, output);
});
