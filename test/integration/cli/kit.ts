import { readFileSync } from 'node:fs';
import { RaftNode } from 'raftbeat';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { cleanups } from '../../support/cleanups.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';

const { bin, version } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'));
export const VERSION: string = version;
export const BIN: string = bin.raftbeat;
export { cleanups } from '../../support/cleanups.ts';

export const SECRET = 'a secret of some length';

/** Starts three nodes for this test and waits for a leader. */
export async function cluster(
  options: HttpTransportOptions = {},
  { registry = false }: { readonly registry?: boolean } = {},
) {
  const members = await freeAddresses(3);
  const shared = { members, registry, leaderTimeoutMs: 2_000, clock: runningClock() };
  const nodes = members.map((ip) => new RaftNode({ ip, transport: new HttpTransport(options), ...shared }));
  cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.start()));
  await Promise.all(nodes.map((node) => node.waitForLeader()));
  const leader = nodes.find((node) => node.isLeader()) as RaftNode;
  const followers = nodes.filter((node) => node !== leader) as [RaftNode, RaftNode];
  return { members, nodes, leader, followers };
}

/** Runs the built command line. Returns its output and its exit code. */
export async function raftbeat(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  await using run = new Run([bin.raftbeat, ...args], { RAFTBEAT_SECRET: '', ...env });
  const code = await run.ends();
  return { code, stdout: run.stdout, stderr: run.stderr };
}
