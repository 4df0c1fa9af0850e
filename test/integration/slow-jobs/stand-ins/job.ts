// A program under test imports the files of this folder in place of raftbeat's subpaths. They replace its job and
// its cron expression, and leave every other option as the program has it.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { RaftNode } from 'raftbeat';
import type { ScheduleContext } from 'raftbeat/schedule';

export const CRON = '* * * * * *';

export interface Event {
  readonly name: 'ready' | 'elected' | 'started' | 'completed';
  readonly atMs: number;
  /** The `scheduledAt` of the run, or 0 if the event is not about a run. */
  readonly dueMs: number;
}

function report(name: Event['name'], dueMs = 0): void {
  console.log(`event ${JSON.stringify({ name, atMs: Date.now(), dueMs } satisfies Event)}`);
}

/** Ignores its signal, and works until the test writes its due time, or a later one, to the file `finish`. */
export async function slowJob({ scheduledAt }: ScheduleContext): Promise<void> {
  const dueMs = scheduledAt.getTime();
  report('started', dueMs);
  while (Number(readFileSync('finish', 'utf8')) < dueMs) await sleep(200);
  report('completed', dueMs);
}

// A replica has an inner node, so this observes every kind of program.
const { start } = RaftNode.prototype;
RaftNode.prototype.start = function (this: RaftNode) {
  this.on('makeLeader', ({ leader }) => leader.ip === this.ip && report('elected'));
  return start.call(this).then(() => report('ready'));
};
