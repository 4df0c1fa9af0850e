// Measures thousands of groups on three hosts: idle cost, failover and rebalancing.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../../src/cli/demo/addresses.ts';
import { Worker } from '../support/worker.ts';
import { directoryOfRun, limitRun } from './bounds.ts';
import { nowMs } from './failover/watch.ts';
import type { HostCalls } from './groups/member.ts';
import { Machine } from './report.ts';
import { cpuMs, residentBytes } from './rest/usage.ts';

const { values } = parseArgs({
  options: {
    groups: { type: 'string', default: '10000' },
    seconds: { type: 'string', default: '20' },
    // Node shrinks the heap in the seconds after balancing, which is not an idle cost.
    settle: { type: 'string', default: '60' },
    jobs: { type: 'boolean', default: false },
    kills: { type: 'string', default: '3' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-groups.json') },
  },
});
const groups = Number(values.groups);
const seconds = Number(values.seconds);
const settleSeconds = Number(values.settle);
const kills = Number(values.kills);
/** The election timeout of the `lan` preset. */
const TIMEOUT_MS = 500;
/** How long the groups get to become idle before a host is killed. */
const SETTLE_MS = 5_000;
const PROGRAM = new URL('groups/member.mjs', import.meta.url).pathname;
/** The time limit for the whole run. */
const LIMIT_MS = 1_000 * (120 + settleSeconds + seconds + 40 * kills);

const directory = directoryOfRun();
limitRun(LIMIT_MS);

interface Failover {
  readonly ledMs: number;
  readonly timeouts: number;
  readonly evenMs: number;
}

const machine = new Machine();
const empty = await heapOfNone();
const ips = await freeAddresses(3);
const hosts = new Map(ips.map((ip) => [ip, newHost(ip, ips, groups)]));
const startedAt = nowMs();
await Promise.all([...hosts.values()].map((host) => host.ask('start')));
const electedMs = (await allLed([...ips], startedAt)) - startedAt;
const evenMs = (await even(startedAt)) - startedAt;
const rest = await atRest();
await even(nowMs());
const failovers: Failover[] = [];
for (let at = 0; at < kills; at++) failovers.push(await failover(ips[at % ips.length] as string));
await Promise.all([...hosts.values()].map((host) => host.killed()));
report();
process.exit();

function newHost(ip: string, all: readonly string[], count: number): Worker<HostCalls> {
  const args = [ip, all.join(), directory, String(count), String(values.jobs)];
  return new Worker<HostCalls>(PROGRAM, args, ['--expose-gc']);
}

/** Measures the baseline heap size of a host without groups, in bytes. */
async function heapOfNone(): Promise<number> {
  const all = await freeAddresses(3);
  const host = newHost(all[0] as string, all, 0);
  await host.ask('start');
  const heapBytes = await host.ask('heapBytes');
  await host.killed();
  return heapBytes;
}

/**
 * Waits until every host in the list `asked` knows a leader for every group. If `gone` is given, that leader
 * must be a host other than `gone`.
 */
async function allLed(asked: readonly string[], since: number, gone?: string): Promise<number> {
  for (;;) {
    const looks = await Promise.all(asked.map((ip) => hostOf(ip).ask('look')));
    const isGone = looks.every(({ led }) => gone === undefined || (led[gone] ?? 0) === 0);
    const ledAt = looks.map((look) => look.allLedAt);
    if (isGone && ledAt.every((at) => at !== null && at > since)) return Math.max(...(ledAt as number[]));
    // Poll slowly. The hosts record the exact time themselves, and frequent polling would compete with them
    // for CPU.
    await delay(250);
  }
}

/** Waits until leadership is evenly distributed. */
async function even(since: number): Promise<number> {
  for (;;) {
    const leads = await Promise.all(ips.map((ip) => hostOf(ip).ask('leads')));
    if (leads.reduce((sum, one) => sum + one) === groups && Math.max(...leads) - Math.min(...leads) <= 1)
      return nowMs();
    if (nowMs() - since > 60_000) throw new Error(`still unbalanced after a minute: ${leads}`);
    await delay(50);
  }
}

async function atRest() {
  const all = [...hosts.values()];
  await delay(1_000 * settleSeconds);
  const before = await Promise.all(all.map((host) => host.ask('messages')));
  const cpuBefore = all.map(({ pid }) => cpuMs(pid));
  const from = nowMs();
  await delay(1_000 * seconds);
  const ms = nowMs() - from;
  const cpuShares = all.map(({ pid }, at) => (cpuMs(pid) - (cpuBefore[at] ?? 0)) / ms);
  const resident = all.map(({ pid }) => residentBytes(pid));
  const after = await Promise.all(all.map((host) => host.ask('messages')));
  // This comes last, because a forced garbage collection can outlast the leases and start elections.
  const heaps = await Promise.all(all.map((host) => host.ask('heapBytes')));
  return {
    cpuShares,
    residentBytes: resident,
    heapBytesAGroup: heaps.map((heapBytes) => (heapBytes - empty) / Math.max(1, groups)),
    messagesASecond: after.map((messages, at) => (1_000 * (messages - (before[at] ?? 0))) / ms),
  };
}

/** Kills and restarts a host, and measures failover and rebalancing. */
async function failover(ip: string): Promise<Failover> {
  const others = ips.filter((one) => one !== ip);
  await delay(SETTLE_MS + 500 * Math.random());
  const at = nowMs();
  hostOf(ip).kill();
  const ledMs = (await allLed(others, at, ip)) - at;
  await hostOf(ip).killed();
  const host = newHost(ip, ips, groups);
  hosts.set(ip, host);
  const backAt = nowMs();
  await host.ask('start');
  return { ledMs, timeouts: ledMs / TIMEOUT_MS, evenMs: (await even(backAt)) - backAt };
}

function hostOf(ip: string): Worker<HostCalls> {
  const host = hosts.get(ip);
  if (host === undefined) throw new Error(`no host ${ip}`);
  return host;
}

function report(): void {
  const most = (numbers: readonly number[]): number => Math.max(...numbers);
  console.table({
    'groups on 3 processes': groups,
    'first elections, ms': Math.round(electedMs),
    'first balancing, ms': Math.round(evenMs),
    'idle CPU per process, % of a core': (100 * most(rest.cpuShares)).toFixed(1),
    'RSS per process, MiB': Math.round(most(rest.residentBytes) / 2 ** 20),
    'heap per group, bytes': Math.round(most(rest.heapBytesAGroup)),
    'messages/s per process': most(rest.messagesASecond).toFixed(1),
    'failover after SIGKILL, in timeouts': failovers.map(({ timeouts }) => timeouts.toFixed(2)).join(', '),
    'rebalancing after restart, ms': failovers.map((each) => Math.round(each.evenMs)).join(', '),
  });
  machine.report(values.json, { groups, seconds, electedMs, evenMs, rest, failovers });
}
