import type { PeerSnapshot, RaftRequest } from 'raftbeat';
import { Topic } from '../../support/transports/topic.ts';
import { secretOptionsOf, type Variant } from './variants.ts';

const HEARTBEATS = 1_000;
const PEER: PeerSnapshot = {
  ip: 'a',
  state: 'LEADER',
  term: 7,
  voteFor: 'a',
  leaderDueMs: 5_000,
  heartbeatDueMs: 1_000,
};
const HEARTBEAT: RaftRequest = {
  type: 'beat',
  peer: PEER,
  datums: [],
  leaderTimeoutMs: 5_000,
  sentAt: 123_456,
};

/**
 * Sends heartbeats and their replies over an in-memory topic with three transports. The result is the CPU time of
 * all three: one sends the message and skips its echo, one receives it, and one skips it.
 */
export async function microsecondsPerMessage(variant: Variant): Promise<number> {
  const topic = new Topic();
  const create = () => topic.transport(secretOptionsOf(variant));
  const transports = { a: create(), b: create(), c: create() };
  for (const [ip, transport] of Object.entries(transports))
    await transport.start(ip, async () => ({ ...PEER, ip, state: 'FOLLOWER' }));
  const { signal } = new AbortController();
  await transports.a.request('b', HEARTBEAT, { signal });

  topic.published.length = 0;
  const before = process.cpuUsage();
  for (let sent = 0; sent < HEARTBEATS; sent++) await transports.a.request('b', HEARTBEAT, { signal });
  const { user, system } = process.cpuUsage(before);
  const messages = topic.published.length;
  for (const transport of Object.values(transports)) await transport.stop();
  return (user + system) / messages;
}
