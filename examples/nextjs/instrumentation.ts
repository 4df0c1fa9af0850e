/**
 * A Next.js server with a job that runs on only one instance. Copy the files in this folder into your
 * project, under `src/` if it has one. Then build it, and start it once for each address:
 *
 *     export RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     export RAFTBEAT_SECRET=$(openssl rand -hex 32) RAFTBEAT_DATA_DIR=$(mktemp -d)
 *     for n in 1 2 3; do RAFTBEAT_ADDRESS=127.0.0.1:700$n PORT=300$n node_modules/.bin/next start & done
 *
 * `next start` sets `NODE_ENV=production`, so it needs all of these variables. In a deployment, name a directory
 * that outlives the release. `curl 127.0.0.1:3001/api/leader` shows the leader. Do not set `NEXT_MANUAL_SIG_HANDLE`.
 */
export async function register(): Promise<void> {
  // Next.js removes this branch from the Edge bundle, so that bundle does not include raftbeat.
  if (process.env.NEXT_RUNTIME === 'nodejs') await (await import('./raft')).startRaft();
}
