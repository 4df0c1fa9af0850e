// One node of a three-node cluster, with HTTP, a file store and the 'service' preset.
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep, setImmediate as yieldTurn } from 'node:timers/promises';
import { RaftNode } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { schedule } from 'raftbeat/schedule';
import { endWithParent } from '../../support/parent.js';

export interface Setup {
  readonly schedules: number;
  /** An offset that is added to the wall clock. */
  readonly offsetMs: number;
}

export interface Result {
  readonly runs: number;
  /** The CPU time of this process between the election and the moment when every run has been recorded. */
  readonly cpuMs: number;
  /**
   * The longest event loop delay between the election and the moment when every scheduled run has been
   * recorded.
   */
  readonly longestTurnMs: number;
  /**
   * The delay until the last run started. It is measured from the scheduled time, or from the election if
   * that came later.
   */
  readonly lastStartMs: number;
  /**
   * The median duration of a `schedule` call when all calls use the same cron expression.
   */
  readonly registrationMs: number;
  /** The median duration of a `schedule` call when each call has a new cron expression. */
  readonly validationMs: number;
}

endWithParent();
const { schedules, offsetMs }: Setup = JSON.parse(process.argv[2] ?? '');
const realNow = Date.now;
Date.now = () => realNow() + offsetMs;

const raft = fromEnv({ registry: true, stopOnSignals: false }).on('warning', () => {});
let [runs, lastStartMs, electedAtMs] = [0, 0, 0];
const registrationMs = await timeCalls(schedules, (at) =>
  schedule(
    raft,
    { name: `tenant ${at}`, cron: '0 3 * * *', timeZone: 'Europe/Berlin' },
    ({ scheduledAt }) => {
      runs++;
      lastStartMs = Date.now() - Math.max(scheduledAt.getTime(), electedAtMs);
    },
  ),
);
const startedAtMs = Date.now();
await raft.start();
await raft.waitForLeader();
electedAtMs = Date.now();
const cpuBefore = process.cpuUsage();
const delay = monitorEventLoopDelay({ resolution: 1 });
delay.enable();
const last = `raftbeat/schedules/tenant ${schedules - 1}`;
while (((raft.getDatum(last)?.value as { lastSuccessAtMs?: number })?.lastSuccessAtMs ?? 0) < startedAtMs)
  await sleep(200);
await sleep(2_000);
delay.disable();
const { user, system } = process.cpuUsage(cpuBefore);

const idle = new RaftNode({ ip: 'idle', registry: true });
const validationMs = await timeCalls(1_000, (at) =>
  schedule(
    idle,
    { name: `${at}`, cron: `${at % 60} ${Math.floor(at / 60)} * * *`, timeZone: 'Europe/Berlin' },
    () => {},
  ),
);
process.send?.({
  runs,
  cpuMs: (user + system) / 1_000,
  longestTurnMs: delay.max / 1e6,
  lastStartMs,
  registrationMs,
  validationMs,
} satisfies Result);

async function timeCalls(count: number, call: (at: number) => Promise<void>): Promise<number> {
  const times: number[] = [];
  for (let at = 0; at < count; at++) {
    const before = performance.now();
    void call(at);
    times.push(performance.now() - before);
    if (at % 100 === 0) await yieldTurn();
  }
  return times.toSorted((a, b) => a - b)[count >> 1] ?? 0;
}
