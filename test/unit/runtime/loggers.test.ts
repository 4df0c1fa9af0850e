import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { createConsola } from 'consola';
import { pino } from 'pino';
import { type Logger, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import winston from 'winston';

const FIELDS = { node: 'a', event: 'warning', code: 'SLOW_JOB' };
const MESSAGE = 'raftbeat: too slow';

function capture() {
  const lines: string[] = [];
  const stream = new Writable({
    write(line, _encoding, done) {
      lines.push(String(line).trim());
      done();
    },
  });
  return { lines, stream, entries: () => lines.map((line) => JSON.parse(line)) };
}

describe.each([
  ['a node', (logger: Logger) => new RaftNode({ ip: 'a', logger })],
  ['a host', (logger: Logger) => new RaftHost({ ip: 'a', logger })],
  ['a replica', (logger: Logger) => new Replica({ label: 'a', record: new MemoryRecord(), logger })],
])('the warning of %s', (_, create) => {
  const warn = (logger: Logger, message = 'too slow') =>
    (create(logger) as RaftNode).emit('warning', { code: 'SLOW_JOB', message });

  test.each(['too slow', 'cannot fetch /%d0%b0 or %s'])(
    'reaches winston and its children: %s',
    async (text) => {
      const { stream, entries } = capture();
      const format = winston.format.combine(winston.format.splat(), winston.format.json());
      const logger = winston.createLogger({
        format,
        transports: [new winston.transports.Stream({ stream })],
      });
      warn(logger, text);
      warn(logger.child({ part: 'jobs' }), text);
      const entry = { ...FIELDS, level: 'warn', message: `raftbeat: ${text}` };
      await expect.poll(() => entries().length).toBe(2);
      expect(entries()).toEqual([entry, { ...entry, part: 'jobs' }]);
    },
  );

  test("reaches winston's default logger", async () => {
    const { stream, entries } = capture();
    winston.add(new winston.transports.Stream({ stream }));
    onTestFinished(() => void winston.clear());
    warn(winston);
    await expect.poll(() => entries().length).toBe(1);
    expect(entries()).toEqual([{ ...FIELDS, level: 'warn', message: MESSAGE }]);
  });

  test.each([
    ['pino', (stream: Writable) => pino({ timestamp: false }, stream)],
    ['console', (stream: Writable) => new Console(stream)],
  ])('looks like a direct call in %s', (_name, createLogger) => {
    const { stream, lines } = capture();
    const logger = createLogger(stream);
    logger.warn(FIELDS, MESSAGE);
    warn(logger);
    expect(lines).toEqual([expect.stringContaining(MESSAGE), lines[0]]);
  });

  test('reaches consola with the fields first', () => {
    const calls: unknown[] = [];
    warn(createConsola({ reporters: [{ log: ({ args }) => void calls.push(args) }] }));
    expect(calls).toEqual([[FIELDS, MESSAGE]]);
  });

  test.each([
    [{ transports: [] }, [FIELDS, MESSAGE]],
    [{ add() {}, remove() {}, transports() {} }, [FIELDS, MESSAGE]],
    [{ add() {}, remove() {}, transports: {} }, [MESSAGE, FIELDS]],
  ])("has the message first only for a logger with all of winston's members: %o", (members, expected) => {
    const calls: unknown[] = [];
    const print = (...args: unknown[]) => calls.push(args);
    warn({ ...members, info: print, warn: print, error: print });
    expect(calls).toEqual([expected]);
  });

  test('is readable if a logger prints only its first argument', () => {
    const seen: unknown[] = [];
    const print = (message: unknown) => seen.push(`${message}`, JSON.parse(JSON.stringify(message)));
    warn({ info: print, warn: print, error: print });
    expect(seen).toEqual([`${MESSAGE} (SLOW_JOB)`, { ...FIELDS, message: MESSAGE }]);
  });

  test.each([
    [{ settings: {}, attachTransport() {} }, []],
    [{ settings: {} }, ['toString', 'toJSON']],
    [{ settings() {}, attachTransport() {} }, ['toString', 'toJSON']],
  ])("has no hidden methods only for a logger with tslog's members: %o", (members, hidden) => {
    const names: string[] = [];
    const print = (fields: object) => names.push(...Object.getOwnPropertyNames(fields));
    warn({ ...members, info: print, warn: print, error: print });
    expect(names).toEqual([...Object.keys(FIELDS), ...hidden]);
  });

  test('has the hidden methods if a subclass or a proxy has replaced the method of tslog', () => {
    const isReadable: boolean[] = [];
    const print = (fields: object) => isReadable.push(`${fields}`.includes(MESSAGE));
    const replaced = (fields: object) => print(fields);
    const tslog = { settings: {}, attachTransport() {}, info: print, warn: print, error: print };
    const subclass = (methods: object) => Object.create(Object.setPrototypeOf(methods, tslog));
    warn(subclass({ info: replaced }));
    warn(subclass({ warn: replaced }));
    warn(new Proxy(subclass({}), { get: (target, name) => (name === 'warn' ? replaced : target[name]) }));
    expect(isReadable).toEqual([false, true, true]);
  });

  test.each([
    ['strict', undefined],
    ['sloppy', globalThis],
  ])('is readable if a logger calls a hidden method without its object, in %s mode', (_mode, receiver) => {
    const seen: unknown[] = [];
    const print = (fields: object) =>
      seen.push(...['toString', 'toJSON'].map((name) => Reflect.get(fields, name).call(receiver)));
    warn({ info: print, warn: print, error: print });
    expect(seen).toEqual([`${MESSAGE} (SLOW_JOB)`, { ...FIELDS, message: MESSAGE }]);
  });

  test('does not restore the message or a masked field on a copy that has the hidden methods', () => {
    const copies: { toJSON(): unknown }[] = [];
    const print = (fields: object) => {
      const all = Object.getOwnPropertyNames(fields).map((name) => [name, Reflect.get(fields, name)]);
      copies.push({ ...Object.fromEntries(all), node: '***' });
    };
    warn({ info: print, warn: print, error: print });
    expect(copies.map((copy) => [copy.toJSON(), `${copy}`])).toStrictEqual([
      [{ ...FIELDS, node: '***' }, '[object Object]'],
    ]);
  });

  test.each(['toString', 'toJSON'])('lets a logger replace or delete the hidden %s', (name) => {
    const results: boolean[] = [];
    const print = (fields: object) =>
      results.push(Reflect.set(fields, name, undefined), Reflect.deleteProperty(fields, name));
    warn({ info: print, warn: print, error: print });
    expect(results).toEqual([true, true]);
  });
});
