import { constants } from 'node:os';
import { parseArgs } from 'node:util';
import { errorField } from '../runtime/errors.ts';
import type { Command } from './command.ts';
import { freeAddresses } from './demo/addresses.ts';
import { DemoCluster, type Member } from './demo/cluster.ts';
import { judge } from './demo/ledger.ts';
import { openScreen } from './demo/screen.ts';
import { EMULATES_SIGNALS } from './demo/signals.ts';

/**
 * Runs a three-process cluster over HTTP with file stores. Each of three successive leaders receives a signal
 * in the middle of a job step: SIGTERM, then SIGKILL, then SIGSTOP. The demo checks that each failover is
 * safe.
 */
export const demo: Command = {
  usage: 'demo',
  summary:
    'Runs a local three-node cluster and shows failover after a graceful shutdown, a crash and a pause.',
  details: `The demo takes about 15 seconds, uses free ports on 127.0.0.1, and removes its temporary files.

Exit codes: 0: every job step started under a valid lease, and SIGTERM interrupted none; 1: a check failed or an
error occurred.`,
  run: async (args) => {
    parseArgs({ args: [...args], options: {} });
    const cluster = new DemoCluster(await freeAddresses(3));
    let exitCode = 1;
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
      process.on(signal, () => {
        exitCode = 128 + constants.signals[signal];
        cluster.fail(new Error(signal));
      });
    try {
      await runScenes(cluster);
      const { summary, faults } = judge(cluster.ledger);
      for (const line of ['', ...summary, ...faults.map((fault) => `NOT OK: ${fault}`)]) console.log(line);
      if (faults.length > 0) return 1;
      console.log('ok');
      return 0;
    } catch (error) {
      if (exitCode === 1) console.error(`NOT OK: ${errorField(error, 'message') ?? error}`);
      return exitCode;
    } finally {
      await cluster.end();
    }
  },
};

/** The pause between events, which gives a viewer time to follow the demo. */
const PAUSE_MS = 1_000;
/** How long the old leader stays paused after the failover. This is about three lease durations. */
const STOPPED_MS = 1_500;

/** The signal that each successive leader receives in the middle of a job step, with its description. */
const SCENES = [
  ['SIGTERM', 'receives SIGTERM (graceful shutdown)'],
  ['SIGKILL', 'receives SIGKILL (crash)'],
  ['SIGSTOP', 'receives SIGSTOP (pause)'],
] as const;

async function runScenes(cluster: DemoCluster): Promise<void> {
  const { members, ledger } = cluster;
  const log = openScreen(cluster);
  cluster.changed = log;
  if (EMULATES_SIGNALS) log('Signals are emulated on Windows: SIGSTOP blocks the event loop instead.');
  const start = (member: Member): void => log(`${member.ip} started, pid ${cluster.start(member)}`);
  for (const member of members) start(member);
  const first = await cluster.until('a leader', () => ledger.steps[0]);
  log(`${first.ip} is the leader and runs the job`);
  // The stores start empty, so the cluster cannot tolerate a failure until every node has seen a leader.
  await cluster.until('every node to see the leader', () =>
    members.every(({ report }) => typeof report?.leader === 'string'),
  );
  await cluster.pause(PAUSE_MS);

  for (const [signal, what] of SCENES) {
    const { member, fencingToken } = await cluster.inject(signal);
    log(`${member.ip} ${what} in the middle of a step`);
    const next = await cluster.until('the next leader', () =>
      ledger.steps.find((step) => step.fencingToken > fencingToken),
    );
    log(`${next.ip} is the leader and runs the job`);
    if (signal === 'SIGSTOP') {
      await cluster.pause(STOPPED_MS);
      await cluster.until("the new leader's first write", () => ledger.acceptedToken > fencingToken);
      log(`${member.ip} receives SIGCONT (resume)`);
      cluster.resume(member);
      await cluster.until('the stale write', () => ledger.openStepOf(member.ip) === undefined);
    } else {
      await cluster.pause(PAUSE_MS);
      await cluster.until(`${member.ip} to exit`, () => member.process === null);
      start(member);
    }
    await cluster.until(`${member.ip} to become a follower`, () => follows(member));
    log(`${member.ip} is a follower`);
    await cluster.pause(PAUSE_MS);
  }
}

function follows({ ip, report }: Member): boolean {
  return typeof report?.leader === 'string' && report.leader !== ip;
}
