import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.js';
import { type Run, runExample, until } from '../../support/runs.js';
import { freeAddresses } from '../../unit/transports/ports.js';
import { REDIS, Server } from '../brokers/server.js';

const started: AsyncDisposable[] = [];

afterEach(async () => {
  for (const each of started.splice(0)) await each[Symbol.asyncDispose]();
});

/** Three processes of an example. */
async function three(example: string, args: readonly string[] = [], env: NodeJS.ProcessEnv = {}) {
  const ips = await freeAddresses(3);
  const runs = new Map(ips.map((ip) => [ip, runExample(example, [ip, ips.join(), ...args], env)]));
  started.push(...runs.values());
  return runs;
}

/** Waits until one of them says `what`; returns its address. */
function theOneThatSays(runs: ReadonlyMap<string, Run>, what: RegExp): Promise<string> {
  return until(
    () => [...runs].find(([, { output }]) => what.test(output))?.[0] ?? null,
    () => `${what} in\n${[...runs.values()].map(({ output }) => output).join('---\n')}`,
  );
}

describe.each([
  ['node-cron', 'node-cron.ts', {}],
  ['NestJS', 'nestjs/main.ts', { TSX_TSCONFIG_PATH: 'examples/nestjs/tsconfig.json' }],
])('A schedule of %s', (_, example, env) => {
  test('runs on the leader only, and on the next one when it ends', async () => {
    const runs = await three(example, [], env);
    const first = await theOneThatSays(runs, /the job/);
    runs.get(first)?.signal('SIGTERM');
    await runs.get(first)?.ends();
    const rest = new Map([...runs].filter(([ip]) => ip !== first));
    expect([...rest.values()].filter(({ output }) => /the job/.test(output))).toEqual([]);
    await theOneThatSays(rest, /the job/);
  });
});

test('A run that falls due while nobody leads is done by the next leader, and none is left out', async () => {
  const everyMs = 3_000;
  const runs = await three('node-cron.ts', ['*/3 * * * * *']);
  const first = await theOneThatSays(runs, /the job/);
  const due = Math.ceil((Date.now() + 1_000) / everyMs) * everyMs;
  await delay(due - 200 - Date.now());
  runs.get(first)?.signal('SIGKILL');
  const rest = new Map([...runs].filter(([ip]) => ip !== first));
  await theOneThatSays(rest, new RegExp(`the job of ${new Date(due + everyMs).toISOString()}`));

  const done = [...runs.values()].flatMap(({ output }) =>
    [...output.matchAll(/the job of (\S+)/g)].map(([, at = '']) => Date.parse(at)),
  );
  for (let at = Math.min(...done); at <= due + everyMs; at += everyMs) expect(done).toContain(at);
});

test.runIf(await isInstalled('redis-server'))(
  'A queue of BullMQ is filled by the leader, and worked off by all',
  async () => {
    const redis = await Server.start(REDIS);
    started.push({ [Symbol.asyncDispose]: () => redis.end() });
    const runs = await three('bullmq.ts', [`redis://${redis.address}`]);
    const first = await theOneThatSays(runs, /fills the queue, with token \d+/);
    for (const run of runs.values()) await run.says(/worked off report-\d+/);
    runs.get(first)?.signal('SIGTERM');
    expect(await runs.get(first)?.ends(), runs.get(first)?.output).toBe(0);
    runs.delete(first);
    await theOneThatSays(runs, /fills the queue/);
  },
);
