/**
 * A shutdown library such as close-with-grace calls one function for both signals and uncaught errors. Use it
 * instead of your own handlers, and tell `stop()` which of the two it was.
 *
 *     NODE_ENV=development node examples/recipes/close-with-grace.ts
 */
import closeWithGrace from 'close-with-grace';
import { fromEnv } from 'raftbeat/env';

const raft = fromEnv({ stopOnSignals: false });
// The process exits after this delay, so it must exceed handoverMs and your longest leased run.
closeWithGrace({ delay: 30_000 }, async ({ err }) => {
  if (err) console.error(err);
  await raft.stop({ crashed: Boolean(err) });
});

await raft.start();
await raft.whileLeader(() => console.log('running the job'));
