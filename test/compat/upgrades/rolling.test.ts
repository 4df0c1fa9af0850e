import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { check } from '../../stress/chaos/check.ts';
import { readLines } from '../../stress/chaos/records.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Previous } from '../../support/previous-release.ts';
import { Run, until } from '../../support/runs.ts';
import { Worker } from '../../support/worker.ts';
import type { MemberCalls } from './member.ts';

const EMPTY_REPORT = { rounds: [], accepted: [], rejected: 0, failedFaults: [], unexpectedEvents: [] };

const NEW = fileURLToPath(new URL('../../../dist', import.meta.url));
const ips = await freeAddresses(3);
const members = new Map<string, Worker<MemberCalls>>();

let directory: string;
let program: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbeat-upgrade-'));
  program = join(directory, 'member.mjs');
});

afterEach(async () => {
  for (const ip of ips) await kill(ip);
  await rm(directory, { recursive: true, force: true });
});

async function start(ip: string, dist: string): Promise<void> {
  const member = new Worker<MemberCalls>(program, [dist, directory, ip, ...ips]);
  members.set(ip, member);
  await member.ask('start');
}

async function stop(ip: string): Promise<void> {
  await members.get(ip)?.ask('stop');
  await kill(ip);
}

async function kill(ip: string): Promise<void> {
  await members.get(ip)?.killed();
}

/**
 * Runs `raftbeat state` repeatedly until the nodes agree on a leader, as the upgrade procedure does. `dist`
 * is the build whose CLI is used.
 */
async function agreed(dist: string): Promise<void> {
  const asks = async (): Promise<boolean> => {
    await using run = new Run([join(dist, 'cli/main.js'), 'state', ...ips], {
      RAFTBEAT_SECRET: 'shared by both versions',
    });
    return (await run.ends()) === 0;
  };
  await until(asks, () => 'an agreed leader');
}

test('no data is lost in a rolling upgrade from the previous release, or in the rollback that follows', async () => {
  using previous = new Previous();
  const OLD = previous.dist;
  const member = fileURLToPath(new URL('member.ts', import.meta.url));
  await build({ entryPoints: [member], outfile: program, bundle: true, platform: 'node', format: 'esm' });
  await Promise.all(ips.map((ip) => start(ip, OLD)));
  await agreed(OLD);
  const published = new Map<string, string>();
  const publish = async (ip: string): Promise<void> => {
    const key = `of ${ip}, ${published.size}`;
    await members.get(ip)?.ask('publish', key);
    published.set(key, ip);
  };
  for (const [dist, end] of [
    [NEW, stop],
    // Kill the nodes for the rollback, because in practice a rollback may follow a crash.
    [OLD, kill],
  ] as const) {
    for (const ip of ips) {
      await publish(ip);
      await end(ip);
      await start(ip, dist);
      await agreed(dist);
      await publish(ip);
    }
  }
  for (const [key, value] of published)
    for (const member of members.values()) expect(await member.ask('read', key)).toMatchObject({ value });
  for (const ip of ips) await stop(ip);
  const journals = new Map(ips.map((ip) => [ip, readLines(join(directory, `${ip}.jsonl`))]));
  expect(check(journals, EMPTY_REPORT)).toEqual({ violations: [], undecided: 0 });
});
