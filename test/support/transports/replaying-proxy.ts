import { createServer, type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import * as raftbeat from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { PatientClock } from '../patient-clock.ts';
import { freeAddresses } from '../ports.ts';
import { cleanups, listening, SECRET } from './http.ts';

/**
 * Starts a proxy that sends each request whose path matches `paths` twice, and returns only the second reply.
 *
 * @param between runs before the second copy is sent
 */
export function replayingProxy(target: string, paths: RegExp, between?: () => unknown): Promise<string> {
  const server = createServer(async (incoming, response) => {
    const { method, url = '', headers } = incoming;
    try {
      const body = await buffer(incoming);
      const pass = (): Promise<IncomingMessage> =>
        new Promise((resolve, reject) =>
          request(`http://${target}${url}`, { method, headers, agent: false }, resolve)
            .on('error', reject)
            .end(body),
        );
      if (paths.test(url)) {
        await buffer(await pass());
        await between?.();
      }
      const reply = await pass();
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers));
    } catch {
      response.destroy();
    }
  });
  return listening(server);
}

interface Classes {
  readonly RaftNode: typeof raftbeat.RaftNode;
  readonly HttpTransport: typeof HttpTransport;
}

/**
 * Starts a leader and a follower, whose forwarded writes reach the leader twice.
 *
 * @param between runs before the second copy is sent
 * @param release the leader's classes. The follower always runs the current version
 */
export async function replayingPair(
  between?: (leader: raftbeat.RaftNode) => unknown,
  release: Classes = { RaftNode: raftbeat.RaftNode, HttpTransport },
) {
  const clock = new PatientClock();
  const [first = '', second = ''] = await freeAddresses(2);
  const options = { members: [first, second], clock, registry: true };
  const leader: raftbeat.RaftNode = new release.RaftNode({
    ...options,
    ip: first,
    transport: new release.HttpTransport({ secret: SECRET }),
  });
  const proxy = await replayingProxy(first, /\/(writes|member)$/, () => between?.(leader));
  const follower = new raftbeat.RaftNode({
    ...options,
    ip: second,
    transport: new HttpTransport({ secret: SECRET, address: (ip) => (ip === first ? proxy : ip) }),
  });
  cleanups.push(() => clock.during(Promise.all([leader.stop(), follower.stop()])));
  await Promise.all([leader.start(), follower.start()]);
  await clock.until(() => leader.isLeader() || follower.isLeader());
  if (follower.isLeader()) await clock.during(follower.resign(first));
  await clock.until(() => leader.isLeader() && follower.leader?.ip === first);
  return { clock, leader, follower };
}

/** Restarts a node late enough that its start is measurably after the last signature. */
export async function restartLater(node: raftbeat.RaftNode): Promise<void> {
  await Promise.all([node.stop(), new Promise((resolve) => setTimeout(resolve, 5))]);
  await node.start();
}
