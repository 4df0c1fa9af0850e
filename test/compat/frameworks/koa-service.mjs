// A Koa service with winston, close-with-grace and its own transport. `GET /crash` causes an uncaught error.
import { once } from 'node:events';
import { json } from 'node:stream/consumers';
import closeWithGrace from 'close-with-grace';
import Koa from 'koa';
import { fromEnv } from 'raftbeat/env';
import winston from 'winston';

const format = winston.format.printf(
  ({ level, message, term }) => `${level} [${term}] ${message.replace('raftbeat: ', '')}`,
);
const logger = winston.createLogger({ format, transports: [new winston.transports.Console()] });

let receive = null;
const transport = {
  async start(_local, handler) {
    receive = handler;
  },
  async request(to, request, { signal }) {
    const response = await fetch(`http://${to}/peers`, {
      method: 'POST',
      body: JSON.stringify(request),
      signal,
    });
    return response.json();
  },
  async stop() {
    receive = null;
  },
};
const raft = fromEnv({ transport, logger, stopOnSignals: false });

const app = new Koa().use(async (ctx) => {
  if (ctx.path === '/crash') setImmediate(() => JSON.parse('a malformed row'));
  if (ctx.path === '/peers' && receive !== null) ctx.body = await receive(await json(ctx.req), ctx.ip);
});
await once(app.listen(Number(raft.ip.split(':')[1]), '127.0.0.1'), 'listening');

closeWithGrace({ delay: 10_000 }, async ({ err }) => {
  if (err) logger.error(err.message);
  await raft.stop({ crashed: Boolean(err) });
});
await raft.start();
await raft.whileLeader(({ signal }) => once(signal, 'abort'));
