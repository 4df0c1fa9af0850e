/**
 * A custom transport: three child processes elect a leader over their IPC channels to the parent. Each
 * subscribes to `MakeLeaderEvent`, and prints the leader.
 *
 *     node examples/custom-transport.ts
 */
import { fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import {
  type MakeLeaderEvent,
  MemoryStore,
  RaftNode,
  type RaftRequest,
  type Receive,
  type RequestOptions,
  type Transport,
} from 'raftbeat';

class IpcTransport implements Transport {
  readonly #replies = new Map<string, (reply: unknown) => void>();
  #local = '';
  #onMessage = async (_message: Message): Promise<void> => {};

  async start(local: string, receive: Receive): Promise<void> {
    this.#local = local;
    const handle = async ({ from, id, request, reply }: Message): Promise<void> => {
      if (request === undefined) this.#replies.get(id)?.(reply);
      else post({ from: local, to: from, id, reply: await receive(request, from) });
    };
    // An unreadable message or a failed reply must not end the process.
    this.#onMessage = (message) => handle(message).catch(console.error);
    process.on('message', this.#onMessage);
  }

  request(to: string, request: RaftRequest, { signal }: RequestOptions): Promise<unknown> {
    const id = randomUUID();
    const reply = new Promise<unknown>((resolve, reject) => {
      this.#replies.set(id, resolve);
      signal.addEventListener('abort', () => reject(signal.reason), { once: true });
      post({ from: this.#local, to, id, request }); // if this throws, the request rejects
    });
    return reply.finally(() => this.#replies.delete(id));
  }

  async stop(): Promise<void> {
    process.off('message', this.#onMessage);
  }
}

/** An IPC message: either a request, or a reply that carries the id of its request. */
interface Message {
  readonly from: string;
  readonly to: string;
  readonly id: string;
  readonly request?: unknown;
  readonly reply?: unknown;
}

/** Sends a message through the parent. The empty callback ignores the send error if the parent has exited. */
function post(message: Message): void {
  process.send?.(message, undefined, undefined, () => {});
}

const MEMBERS = ['ann', 'bob', 'eve'];
const PARENT = 'parent';

/** Runs one node until the parent exits. */
async function child(ip: string): Promise<void> {
  process.on('disconnect', () => process.exit());
  if (!process.connected) process.exit(); // The parent exited during startup.
  // These nodes never restart. A service needs a durable store, such as FileStore.
  const raft = new RaftNode({
    ip,
    members: MEMBERS,
    transport: new IpcTransport(),
    store: new MemoryStore(),
  });
  raft.on('makeLeader', ({ leader, term }: MakeLeaderEvent) => {
    console.log(`${ip}: ${leader.ip === ip ? 'elected' : `following ${leader.ip}`} in term ${term}`);
    post({ from: ip, to: PARENT, id: leader.ip });
  });
  await raft.start();
}

/** Relays messages, kills the first leader that all nodes agree on, and waits for the failover. */
async function parent(): Promise<void> {
  const children = new Map(MEMBERS.map((ip) => [ip, fork(fileURLToPath(import.meta.url), [ip])]));
  const follows = new Map<string, string>();
  let killed: string | null = null;
  const successor = new Promise<string>((resolve) => {
    const deliver = (message: Message): void => {
      // The callback ignores the error from sending to a dead child.
      if (message.to !== PARENT) return void children.get(message.to)?.send(message, () => {});
      const leader = message.id;
      follows.set(message.from, leader);
      if (killed !== null && leader === message.from && leader !== killed) resolve(leader);
      if (killed !== null || MEMBERS.some((ip) => follows.get(ip) !== leader)) return;
      killed = leader;
      children.get(leader)?.kill('SIGKILL');
    };
    for (const child of children.values()) child.on('message', deliver);
  });
  const next = await successor;
  console.log(`parent: killed ${killed}, failed over to ${next}`);
  for (const child of children.values()) if (child.connected) child.disconnect();
}

const ip = process.argv[2];
await (ip === undefined ? parent() : child(ip));
