/**
 * A Next.js server with a job that runs on only one instance. Copy the files in this folder into your
 * project, under `src/` if it has one. Then build it, and start it once for each address:
 *
 *     export RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     export RAFTBEAT_SECRET=the-same-on-all-three RAFTBEAT_DATA_DIR="$PWD/.raftbeat"
 *     RAFTBEAT_ADDRESS=127.0.0.1:7001 PORT=3001 node_modules/.bin/next start
 *
 * `next start` counts as production, so a real deployment needs a random secret, and a directory outside the
 * release. `curl 127.0.0.1:3001/api/leader` shows the leader. Do not set `NEXT_MANUAL_SIG_HANDLE`.
 */
export async function register(): Promise<void> {
  // Next.js removes this branch from the Edge bundle, so that bundle does not include raftbeat.
  if (process.env.NEXT_RUNTIME === 'nodejs') await (await import('./raft')).startRaft();
}
