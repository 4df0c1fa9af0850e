import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { createConsola } from 'consola';
import { pino } from 'pino';
import { type Logger, RaftError, RaftNode } from 'raftbeat';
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

  test('looks like a direct call in pino', () => {
    const { stream, lines } = capture();
    const logger = pino({ timestamp: false }, stream);
    logger.warn(FIELDS, MESSAGE);
    warn(logger);
    expect(lines).toEqual([expect.stringContaining(MESSAGE), lines[0]]);
  });

  test.each(['too slow', 'cannot fetch /%d0%b0 or %s'])('is one line on a console: %s', (text) => {
    const [stdout, stderr] = [capture(), capture()];
    warn(new Console(stdout.stream, stderr.stream), text);
    expect(stderr.lines).toEqual([`raftbeat: ${text} (node=a, code=SLOW_JOB)`]);
    expect(stdout.lines).toEqual([]);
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

  test('has plain fields, so a logger that masks the message cannot leak it through them', () => {
    const seen: unknown[] = [];
    const print = (fields: object) => seen.push(Reflect.ownKeys(fields), JSON.parse(JSON.stringify(fields)));
    warn({ info: print, warn: print, error: print });
    expect(seen).toEqual([Object.keys(FIELDS), FIELDS]);
  });
});

test('a console gets a leader change as one line on stdout', async () => {
  const [stdout, stderr] = [capture(), capture()];
  await using node = new RaftNode({ ip: 'a', logger: new Console(stdout.stream, stderr.stream) });
  await node.elect();
  expect(stdout.lines).toContain('raftbeat: a is now the leader (node=a, term=1)');
});

test("a console gets an error's stack indented, so that its text cannot forge an entry", () => {
  const { stream, lines } = capture();
  const cause = Object.assign(new Error(), { stack: 'Error: no\nraftbeat: forged\n    at job (app.js:1:2)' });
  const node = new RaftNode({ ip: 'a', logger: new Console(stream) });
  node.emit('error', new RaftError('JOB_FAILED', 'the job\u0007failed', { cause }));
  expect(lines.join().split('\n')).toEqual([
    'raftbeat: the job failed (node=a, code=JOB_FAILED)',
    '    Error: no',
    '    raftbeat: forged',
    '        at job (app.js:1:2)',
  ]);
});
