// The smoke test for each runtime: an election and a handover with HTTP and file stores.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { HttpTransport } from 'raftbeat/http';

const folder = mkdtempSync(join(tmpdir(), 'raftbeat-'));
const members = process.argv.slice(2);

function newNode(ip) {
  const store = new FileStore(join(folder, ip));
  return new RaftNode({
    ip,
    members,
    // The default lease would not outlast a pause of a loaded machine.
    preset: 'service',
    transport: new HttpTransport({ secret: 'shared by all of them' }),
    store,
  });
}

async function main() {
  const nodes = members.map(newNode);
  await Promise.all(nodes.map((node) => node.start()));
  await Promise.all(nodes.map((node) => node.waitForLeader()));
  const leader = nodes.find((node) => node.isLeader());
  const next = await leader.resign();
  const follower = nodes.find(({ ip }) => ip === next);
  await follower.waitForLeader();
  if (!follower.isLeader() || leader.isLeader()) throw new Error('the handover failed');
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(folder, { recursive: true });
  console.log('elected');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
