// Measures what a secret costs on a message bus: the CPU time per message, and the registry's write throughput.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { REDIS, Server } from '../support/servers/server.ts';
import { Worker } from '../support/worker.ts';
import { alternate } from './alternate.ts';
import { directoryOfRun, limitRun } from './bounds.ts';
import { Machine } from './report.ts';
import type { MemberCalls } from './signing/member.ts';
import { microsecondsPerMessage } from './signing/messages.ts';
import { VARIANTS, type Variant } from './signing/variants.ts';
import { describe, ratioOf, sum } from './statistics.ts';

const WARM_UP_ROUNDS = 4;
const LOAD_MS = 400;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-signing.json') },
  },
});
if (!/^[1-9]\d*$/.test(values.rounds))
  throw new Error(`--rounds must be a positive integer, got '${values.rounds}'`);
const rounds = Number(values.rounds);
limitRun(120_000 + rounds * 10_000);

const machine = new Machine();
const rows = [await compare('CPU per message, µs', microsecondsPerMessage), ...(await compareWrites())];
console.table(rows);
machine.report(values.json, { rounds, rows });

async function compareWrites(): Promise<object[]> {
  const directory = directoryOfRun();
  const redis = await Server.start(REDIS);
  process.once('exit', () => void redis.end());
  const file = fileURLToPath(new URL('signing/member.mjs', import.meta.url));
  const spawn = (ip: string) => new Worker<MemberCalls>(file, [ip, `redis://${redis.address}`, directory]);
  const leader = spawn('a');
  const members = [leader, spawn('b'), spawn('c')];
  await Promise.all(members.map((member) => member.ask('start')));
  const results = [];
  for (const writers of [1, 64]) {
    const measure = (variant: Variant) => leader.ask('writesPerSecond', { variant, writers, ms: LOAD_MS });
    results.push(await compare(`writes per second, ${writers} at a time`, measure));
  }
  await Promise.all(members.map((member) => member.end()));
  await redis.end();
  return results;
}

async function compare(figure: string, measure: (variant: Variant) => Promise<number>): Promise<object> {
  await alternate(VARIANTS, Math.min(rounds, WARM_UP_ROUNDS), measure);
  const [unsigned = [], signed = []] = await alternate(VARIANTS, rounds, measure);
  const mean = (samples: readonly number[]) => Number((sum(samples) / rounds).toFixed(1));
  return {
    figure,
    unsigned: mean(unsigned),
    signed: mean(signed),
    ratio: describe(ratioOf(signed, unsigned)),
  };
}
