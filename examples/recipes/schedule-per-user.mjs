// Gives each user a schedule with its own history and controls. Have every instance load the expressions
// regularly, and call `apply`. One schedule that finds the due rows (see due-rows.mjs) has none of these limits:
//
// - The instances disagree until all have applied an edit, so reload often. With a reload every 30 s, a follower
//   occasionally reports a changed or removed schedule as overdue or lost.
// - If an instance takes over before it has applied a removal, it runs that schedule until its next reload, even
//   if it was paused. It may also leave a state behind, which a later schedule of that name inherits.
// - An invalid edit stops the schedule, and `remove` then cannot delete its state. Before you save an expression,
//   call `await schedule(raft, { name: 'check', cron, signal: AbortSignal.abort() }, () => {})`, with your
//   `record` if you use one. This runs nothing, and rejects with BAD_OPTION if `cron` is invalid.
// - To disable a schedule for a while, use `pause()`. If you abort it and add it again, the runs in between are
//   reported as lost unless they are made up.
//
// With a database, add `record` to the options. In NestJS, do so too, because the module's defaults apply only to
// decorated methods, and use the injected elector as `raft`.
//
//   NODE_ENV=development node examples/recipes/schedule-per-user.mjs
import { fromEnv } from 'raftbeat/env';
import { controlSchedule, schedule } from 'raftbeat/schedule';

const raft = fromEnv({ registry: true });
await raft.start();
const active = new Map();

function add(name, cron) {
  const controller = new AbortController();
  const job = () => console.log('sending the report for', name);
  const options = { name, cron, signal: controller.signal };
  // Without the catch, one user's invalid schedule would end the process.
  const running = schedule(raft, options, job).catch(console.error);
  // The schedule that this one replaces may still be finishing a run.
  const ended = Promise.all([active.get(name)?.ended, running]);
  active.set(name, { cron, controller, ended });
}

async function remove(name) {
  const { controller, ended } = active.get(name);
  active.delete(name);
  const control = controlSchedule(raft, name);
  controller.abort();
  await ended;
  // If a follower deleted the state first, the leader would recreate it, and resume a paused schedule.
  if (raft.isLeader() && !active.has(name)) await control.deleteState();
}

// `wanted` maps names to cron expressions, for example from your database.
function apply(wanted) {
  for (const name of active.keys()) {
    if (!wanted.has(name)) remove(name).catch(console.error);
  }
  for (const [name, cron] of wanted) {
    // Keep unchanged schedules, because aborting one interrupts a run that has no run lease.
    if (active.get(name)?.cron === cron) continue;
    active.get(name)?.controller.abort();
    add(name, cron);
  }
}

apply(
  new Map([
    ['alice', '0 3 * * *'],
    ['bob', '0 4 * * *'],
  ]),
);
apply(new Map([['alice', '*/2 * * * * *']])); // changes one, and removes the other
