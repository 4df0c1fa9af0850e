import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import { ConnectionTracker } from '../../../src/transports/http/connections.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { dial, listening, received } from '../../support/transports/http.ts';

const ASK = 'GET / HTTP/1.1\r\nhost: x\r\n\r\n';

/** Starts a server limited to three connections. */
async function small(answer: RequestListener = (_, res) => res.end()) {
  const connections = new ConnectionTracker(answer, 3);
  const server = createServer(connections.received);
  server.on('connection', (socket) => connections.add(socket));
  server.on('upgrade', (req) => connections.upgraded(req));
  const ip = await listening(server);
  const connected = async (): Promise<Socket> => {
    const socket = dial(ip);
    socket.resume();
    await once(socket, 'connect');
    return socket;
  };
  return { ip, connected };
}

async function ask(socket: Socket, text = ASK): Promise<void> {
  socket.write(text);
  await once(socket, 'data');
}

describe('When the HTTP server has too many connections', () => {
  test('the least recently used connection is closed', async () => {
    const { connected } = await small();
    const first = await connected();
    await ask(first);
    const second = await connected();
    await ask(second);
    const third = await connected();
    await ask(third);
    await ask(first);
    const [fourth] = await Promise.all([connected(), received(second)]);
    for (const each of [first, third, fourth]) await ask(each);
    expect([first, second, third, fourth].map(({ closed }) => closed)).toEqual([false, true, false, false]);
  });

  test('the server closes a connection with an incomplete request, and keeps one that is waiting for a response', async () => {
    const answers: (() => void)[] = [];
    const { connected } = await small((req, res) => {
      if (req.url === '/held') answers.push(() => res.end());
      else if (req.method === 'GET') res.end();
    });
    const held = await connected();
    held.write(ASK.replace('/', '/held'));
    await vi.waitFor(() => expect(answers).toHaveLength(1), PATIENCE_MS);
    const left = await connected();
    left.write('GET / HTTP/1.1\r\nhost: x\r\nupgrade: x\r\nconnection: upgrade\r\n\r\n');
    const slow = await connected();
    slow.write('POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\nx');
    await Promise.all([connected(), received(slow)]);
    answers[0]?.();
    await once(held, 'data');
    expect(left.closed).toBe(false);
  });
});

test('A client that pipelines too many requests is disconnected', async () => {
  const answer = vi.fn<RequestListener>((_, res) => res.end());
  const { connected } = await small(answer);
  const socket = await connected();
  socket.write(ASK.repeat(10));
  await vi.waitFor(() => expect(answer).toHaveBeenCalledTimes(10), PATIENCE_MS);
  socket.write(ASK.repeat(1_000));
  await received(socket);
  expect(answer.mock.calls.length).toBeLessThan(40);
});
