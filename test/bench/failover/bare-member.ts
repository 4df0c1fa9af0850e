/**
 * A lower bound for the cost of heartbeats. The first process exchanges heartbeat JSON with the others every
 * 100 ms over `node:http`, `ws` or plain TCP, with no elections, validation or storage.
 */
import { Agent, createServer, request } from 'node:http';
import { connect, createServer as createTcpServer, type Socket } from 'node:net';
import { readLines } from './bare-transport.ts';
import { memberArguments, serveMember } from './member.ts';

const HEARTBEAT_MS = 100;

const { ip, ips, directory, options } = memberArguments();
const [host = '', port = ''] = ip.split(':');
const others = ips.filter((other) => other !== ip);
const isFirst = ip === ips[0];
const peer = { ip, voteFor: ips[0], term: 1, leaderDueMs: 1_000, heartbeatDueMs: 100 };

function beat(): string {
  const sender = { ...peer, state: 'LEADER' };
  const sentAt = performance.now();
  return JSON.stringify({ v: 1, type: 'beat', peer: sender, datums: [], leaderTimeoutMs: 1_000, sentAt });
}

function answerTo(text: string): string {
  const { sentAt } = JSON.parse(text) as { readonly sentAt: number };
  return JSON.stringify({ ...peer, state: 'FOLLOWER', requestTerm: 1, sentAt });
}

/** Starts the server and returns a function that sends a heartbeat to all peers. */
function overTcp(): () => void {
  createTcpServer((socket) => readLines(socket, (line) => socket.write(`${answerTo(line)}\n`))).listen(
    Number(port),
    host,
  );
  const sockets = new Map<string, Socket>();
  return () => {
    for (const other of others) {
      let socket = sockets.get(other);
      if (socket === undefined) {
        const [otherHost, otherPort] = other.split(':');
        socket = connect(Number(otherPort), otherHost)
          .setNoDelay()
          .on('error', () => sockets.delete(other));
        readLines(socket, (line) => JSON.parse(line));
        sockets.set(other, socket);
      }
      socket.write(`${beat()}\n`);
    }
  };
}

async function overWebSockets(): Promise<() => void> {
  // Import `ws` lazily, so that it does not add to the memory usage of the other variants.
  const { WebSocket, WebSocketServer } = await import('ws');
  new WebSocketServer({ host, port: Number(port) }).on('connection', (socket) =>
    socket.on('message', (data) => socket.send(answerTo(`${data}`))),
  );
  const sockets = new Map<string, InstanceType<typeof WebSocket>>();
  const dial = (other: string) =>
    new WebSocket(`ws://${other}`)
      .on('message', (data) => JSON.parse(`${data}`))
      .on('error', () => sockets.delete(other));
  return () => {
    for (const other of others) {
      const socket = sockets.get(other);
      if (socket === undefined) sockets.set(other, dial(other));
      else if (socket.readyState === WebSocket.OPEN) socket.send(beat());
    }
  };
}

function overHttp(): () => void {
  const read = (stream: NodeJS.ReadableStream, whole: (text: string) => void): void => {
    const chunks: Buffer[] = [];
    stream
      .on('data', (chunk: Buffer) => chunks.push(chunk))
      .on('end', () => whole(`${Buffer.concat(chunks)}`));
  };
  const headers = (body: string) => ({
    'content-type': 'application/json',
    'content-length': Buffer.byteLength(body),
  });
  createServer((asked, answer) =>
    read(asked, (text) => {
      const body = answerTo(text);
      answer.writeHead(200, headers(body)).end(body);
    }),
  ).listen(Number(port), host);
  const agent = new Agent({ keepAlive: true });
  return () => {
    for (const other of others) {
      const body = beat();
      const [otherHost, otherPort] = other.split(':');
      const to = {
        host: otherHost,
        port: otherPort,
        method: 'POST',
        path: '/',
        agent,
        headers: headers(body),
      };
      request(to, (answer) => read(answer, (text) => JSON.parse(text)))
        .on('error', () => {})
        .end(body);
    }
  };
}

serveMember(
  {
    start: async () => {
      const media = { http: overHttp, tcp: overTcp, websocket: overWebSockets };
      const send = await media[(options.transport ?? 'http') as keyof typeof media]();
      if (isFirst) setInterval(send, HEARTBEAT_MS);
    },
    leads: () => isFirst,
  },
  directory,
);
