// One node of a three-node cluster, with HTTP, a file store and the 'service' preset.
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep, setImmediate as yieldTurn } from 'node:timers/promises';
import { fromEnv } from 'raftbeat/env';
import { schedule } from 'raftbeat/schedule';
import { endWithParent } from '../../support/parent.ts';

export interface Setup {
  readonly schedules: number;
  /** Whether each schedule has its own expression, in one of five time zones. */
  readonly isDistinct: boolean;
  /** Whether to finish as soon as the schedules are stored, without waiting for runs. */
  readonly onlyStores: boolean;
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
  /** The median duration of a `schedule` call. */
  readonly registrationMs: number;
}

const ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'Australia/Sydney', 'America/Sao_Paulo'];

endWithParent();
const { schedules, isDistinct, onlyStores, offsetMs }: Setup = JSON.parse(process.argv[2] ?? '');
const realNow = Date.now;
Date.now = () => realNow() + offsetMs;

const raft = fromEnv({ registry: true, stopOnSignals: false }).on('warning', () => {});
let [runs, lastStartMs, electedAtMs] = [0, 0, Infinity];
const registrationMs = await timeCalls(schedules, (at) =>
  schedule(raft, { name: `tenant ${at}`, ...calendarOf(at) }, ({ scheduledAt }) => {
    runs++;
    lastStartMs = Math.max(lastStartMs, Date.now() - Math.max(scheduledAt.getTime(), electedAtMs));
  }),
);
const startedAtMs = Date.now();
await raft.start();
await raft.waitForLeader();
electedAtMs = Date.now();
const cpuBefore = process.cpuUsage();
const delay = monitorEventLoopDelay({ resolution: 1 });
delay.enable();
for (let at = schedules - 1; at >= 0; at--) {
  while (!isRecorded(at)) await sleep(200);
  if (at % 100 === 0) await yieldTurn();
}
await sleep(500);
delay.disable();
const { user, system } = process.cpuUsage(cpuBefore);

process.send?.({
  runs,
  cpuMs: (user + system) / 1_000,
  longestTurnMs: delay.max / 1e6,
  lastStartMs,
  registrationMs,
} satisfies Result);

/** Every schedule is daily. Distinct ones are spread evenly over the day. */
function calendarOf(at: number): { cron: string; timeZone: string } {
  if (!isDistinct) return { cron: '0 3 * * *', timeZone: 'Europe/Berlin' };
  const time = new Date((at * 86_400_000) / schedules);
  const cron = `${time.getUTCSeconds()} ${time.getUTCMinutes()} ${time.getUTCHours()} * * *`;
  return { cron, timeZone: ZONES[at % ZONES.length] as string };
}

function isRecorded(at: number): boolean {
  const state = raft.getDatum(`raftbeat/schedules/tenant ${at}`)?.value as
    | { lastSuccessAtMs?: number }
    | undefined;
  return state !== undefined && (onlyStores || (state.lastSuccessAtMs ?? 0) >= startedAtMs);
}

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
