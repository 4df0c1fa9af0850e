// Logs a job's error, which contains a key, through the logger that the argument names. Each logger masks what it can.
import bunyan from 'bunyan';
import { pino } from 'pino';
import { MemoryStore, RaftNode } from 'raftbeat';
import { Logger as Tslog4 } from 'tslog4';
import { Logger as Tslog5 } from 'tslog5';
import winston from 'winston';

const KEY = /key-\d+/g;
const mask = (text) => text?.replace(KEY, '[***]');
const tslog4 = (type, Tslog = Tslog4) => new Tslog({ type, maskValuesRegEx: [KEY] });
const tslog5 = (type, Tslog = Tslog5) => new Tslog({ type, mask: { regex: [KEY] } });
const fromMethod = (at) => ({ info: at('info'), warn: at('warn'), error: at('error') });
const wrapped = (log) => fromMethod((level) => log[level].bind(log));
const adapted = (log) => fromMethod((level) => (fields, message) => log[level](message, fields));
const messageFirst = (Tslog) =>
  class extends Tslog {
    error(message, fields) {
      return super.error(`[billing] ${message}`, fields);
    }
  };

const LOGGERS = {
  tslog4,
  tslog5,
  'tslog4-child': (type) => tslog4(type).getSubLogger({ name: 'jobs' }),
  'tslog5-child': (type) => tslog5(type).getSubLogger({ name: 'jobs' }),
  'tslog4-message-first': (type) => adapted(tslog4(type, messageFirst(Tslog4))),
  'tslog5-message-first': (type) => adapted(tslog5(type, messageFirst(Tslog5))),
  'tslog4-wrapped': (type) => wrapped(tslog4(type)),
  'tslog5-wrapped': (type) => wrapped(tslog5(type)),
  pino: () => pino({ redact: { paths: ['msg', 'stack'], censor: mask } }),
  bunyan() {
    const write = (entry) => console.log(JSON.stringify({ ...entry, msg: mask(entry.msg) }));
    const streams = [{ type: 'raw', stream: { write } }];
    return bunyan.createLogger({ name: 'billing', serializers: { stack: mask }, streams });
  },
  winston() {
    const masked = winston.format((entry) =>
      Object.assign(entry, { message: mask(entry.message), stack: mask(entry.stack) }),
    );
    const format = winston.format.combine(masked(), winston.format.json());
    return winston.createLogger({ format, transports: [new winston.transports.Console()] });
  },
  own: () =>
    fromMethod(() => (fields, message) => {
      console.log(JSON.stringify([{ ...fields, stack: mask(fields.stack) }, mask(message)]));
    }),
};

const [name, type] = process.argv.slice(2);
const raft = new RaftNode({ ip: 'billing', store: new MemoryStore(), logger: LOGGERS[name](type) });
await raft.elect();
await new Promise((resolve) => {
  raft.once('error', resolve);
  void raft.whileLeader(() => Promise.reject(new Error('the bank refused key-4711')));
});
await raft.stop();
