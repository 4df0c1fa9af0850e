// Runs in the browser. Its bus delivers an ArrayBuffer, and no echo.
import { MemoryStore, RaftNode } from 'raftbeat';
import { PubSubTransport } from 'raftbeat/pubsub';

function createTransport(): PubSubTransport {
  const channel = new BroadcastChannel('raft');
  return new PubSubTransport({
    unauthenticated: true, // a browser cannot sign
    maxMessageBytes: 4_000,
    publish: (text) => channel.postMessage(new TextEncoder().encode(text).buffer),
    subscribe(onMessage) {
      channel.onmessage = (event) => onMessage(Object(event).data);
      return () => channel.close();
    },
  });
}

function nextLeader(nodes: readonly RaftNode[]): Promise<RaftNode> {
  return new Promise((resolve) => {
    for (const node of nodes) node.on('makeLeader', ({ leader }) => leader.ip === node.ip && resolve(node));
  });
}

export async function failOver(): Promise<{ leaders: string[]; warnings: string[] }> {
  const members = ['a', 'b', 'c'];
  const nodes = members.map(
    (ip) => new RaftNode({ ip, members, transport: createTransport(), store: new MemoryStore() }),
  );
  const warnings: string[] = [];
  for (const node of nodes) node.on('warning', ({ code }) => warnings.push(code));
  const [first] = await Promise.all([nextLeader(nodes), ...nodes.map((node) => node.start())]);
  new BroadcastChannel('raft').postMessage('a stray message');
  const [second] = await Promise.all([nextLeader(nodes), first.stop()]);
  await Promise.all(nodes.map((node) => node.stop()));
  return { leaders: [first.ip, second.ip], warnings };
}
