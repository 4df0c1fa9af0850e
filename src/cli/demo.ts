import { constants } from 'node:os';
import { parseArgs } from 'node:util';
import type { Command } from './command.js';
import { freeAddresses } from './demo/addresses.js';
import { Cluster, type Member } from './demo/cluster.js';
import { judge } from './demo/ledger.js';
import { openScreen } from './demo/screen.js';
import { EMULATES_SIGNALS } from './demo/signals.js';

/**
 * Three processes elect a leader over HTTP, each with a store in a file. The leader works. In the middle of its work it gets SIGTERM, the
 * next one is killed, and the third one is paused. The demo checks that no two of them ever work at the same time.
 */
export const demo: Command = {
  usage: 'demo',
  summary:
    'Shows three processes that elect a leader. One leader is asked to end, the next is killed, the third is paused.',
  details: `It takes 15 seconds, listens on free ports of 127.0.0.1, and leaves nothing behind.

Exit codes: 0: every step of the work began under a valid lease, and SIGTERM interrupted none; 1: not so, or something
else went wrong.`,
  run: async (args) => {
    parseArgs({ args: [...args], options: {} });
    const cluster = new Cluster(await freeAddresses(3));
    let exitCode = 1;
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
      process.on(signal, () => {
        exitCode = 128 + constants.signals[signal];
        cluster.fail(new Error(signal));
      });
    try {
      await tell(cluster);
      const { summary, faults } = judge(cluster.ledger);
      for (const line of ['', ...summary, ...faults.map((fault) => `NOT OK: ${fault}`)]) console.log(line);
      if (faults.length > 0) return 1;
      console.log('ok');
      return 0;
    } catch (error) {
      if (exitCode === 1) console.error(`NOT OK: ${error instanceof Error ? error.message : error}`);
      return exitCode;
    } finally {
      await cluster.end();
    }
  },
};

/** The pause between two scenes, for the people who watch. */
const PAUSE_MS = 1_000;
/** About three times as long as a lease. */
const STOPPED_MS = 1_500;

/** What happens to each leader in the middle of a step of its job. */
const SCENES = [
  ['SIGTERM', 'is asked to end, as at a deploy: SIGTERM'],
  ['SIGKILL', 'is killed: kill -9'],
  ['SIGSTOP', 'is paused: SIGSTOP'],
] as const;

async function tell(cluster: Cluster): Promise<void> {
  const { members, ledger } = cluster;
  const say = openScreen(cluster);
  cluster.changed = say;
  if (EMULATES_SIGNALS) say('Signals are emulated on Windows: SIGSTOP blocks the event loop instead.');
  const start = (member: Member): void => say(`${member.ip} starts, pid ${cluster.start(member)}`);
  for (const member of members) start(member);
  const first = await cluster.until('a leader', () => ledger.steps[0]);
  say(`${first.ip} leads, and works`);
  // Their stores were empty at the start. One of them may only end after all three know a leader.
  await cluster.until('all to know the leader', () =>
    members.every(({ report }) => typeof report?.leader === 'string'),
  );
  await cluster.pause(PAUSE_MS);

  for (const [signal, what] of SCENES) {
    const { member, fencingToken } = await cluster.strike(signal);
    say(`${member.ip} ${what}, in the middle of a step`);
    const next = await cluster.until('the next leader', () =>
      ledger.steps.find((step) => step.fencingToken > fencingToken),
    );
    say(`${next.ip} leads, and works`);
    if (signal === 'SIGSTOP') {
      await cluster.pause(STOPPED_MS);
      await cluster.until('a result of the next leader', () => ledger.acceptedToken > fencingToken);
      say(`${member.ip} goes on: SIGCONT`);
      cluster.resume(member);
      await cluster.until('the late result', () => ledger.openStepOf(member.ip) === undefined);
    } else {
      await cluster.pause(PAUSE_MS);
      await cluster.until(`the end of ${member.ip}`, () => member.process === null);
      start(member);
    }
    await cluster.until(`${member.ip} to follow`, () => follows(member));
    say(`${member.ip} follows`);
    await cluster.pause(PAUSE_MS);
  }
}

function follows({ ip, report }: Member): boolean {
  return typeof report?.leader === 'string' && report.leader !== ip;
}
