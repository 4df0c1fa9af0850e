import { afterEach, expect, test } from 'vitest';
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
