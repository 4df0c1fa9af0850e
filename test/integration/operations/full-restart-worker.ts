// A node whose scheduled run takes 3 s. It records the attempts, and what the leader knows of the last one.
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fromEnv } from 'raftbeat/env';
import { controlSchedule, schedule } from 'raftbeat/schedule';

const record = (event: string) => appendFileSync('events', `${event}\n`);

const isRestart = existsSync('restarting');
if (isRestart) await sleep(Number(process.env['BOOT_MS'] ?? 0));
const raft = fromEnv({ registry: true });
await raft.start();
const ended = schedule(raft, { name: 'mails', cron: '@yearly' }, async ({ attempt }) => {
  record(`began ${attempt}`);
  await sleep(3_000);
  record(`finished ${attempt}`);
});
void raft.whileLeader(async ({ signal }) => {
  if (!isRestart && !existsSync('events')) await controlSchedule(raft, 'mails').runNow();
  while (isRestart && !signal.aborted) {
    const run = raft.metrics().schedules?.[0]?.lastRun;
    if (run?.result === 'succeeded') return record(`stored ${run.attempt}`);
    await sleep(100);
  }
});
await ended;
