import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { RaftError, RaftNode } from 'raftbeat';
import { publishDiagnostics } from 'raftbeat/diagnostics';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { LeaseAddress } from '../../../src/replicas/kubernetes/api.ts';
import { errorOf } from '../../../src/replicas/kubernetes/errors.ts';

const ignore = (): void => {};

function captureStderr(): string[] {
  const lines: string[] = [];
  const spy = vi.spyOn(console, 'error').mockImplementation((line) => void lines.push(line));
  onTestFinished(() => spy.mockRestore());
  return lines;
}

test.each([
  ['node', () => new RaftNode({ ip: 'a' })],
  ['replica', () => new Replica({ record: new MemoryRecord() })],
])('with publishDiagnostics, a %s prints errors while they reach no subscriber or listener', (_, create) => {
  const lines = captureStderr();
  const raft = create() as RaftNode;
  const emit = (message: string) => raft.emit('error', new RaftError('JOB_FAILED', message));
  publishDiagnostics(raft);
  emit('before');
  subscribe('raftbeat:error', ignore);
  emit('subscribed');
  unsubscribe('raftbeat:error', ignore);
  emit('after');
  raft.on('error', ignore);
  emit('handled');
  expect(lines).toEqual([expect.stringContaining('before'), expect.stringContaining('after')]);
});

test('a routine warning is not printed', () => {
  const lines = captureStderr();
  new RaftNode({ ip: 'a' }).emit('warning', { code: 'EMPTY_STORE', message: 'the store is empty' });
  expect(lines).toEqual([]);
});

test.each([
  ['JOB_FAILED', 'it failed'],
  ['STORE_FAILED', 'it failed. What to do: check the disk and restart the process; the node has stopped'],
] as const)('%s is printed as "%s"', (code, text) => {
  const lines = captureStderr();
  new RaftNode({ ip: 'a' }).emit('error', new RaftError(code, 'it failed'));
  expect(lines).toEqual([`raftbeat a: ${code}: ${text} (listen for 'error' to handle it)`]);
});

test.each([
  ['CONFLICTING_LEADER', 'Stop both leaders'],
  ['DUPLICATE_PEER', 'unique node id'],
  ['INTERNAL', 'restart the process'],
] as const)('%s is printed with the advice "%s"', (code, advice) => {
  const lines = captureStderr();
  new RaftNode({ ip: 'a' }).emit('error', new RaftError(code, 'it failed'));
  expect(lines).toEqual([expect.stringContaining(advice)]);
});

const FORGED = 'bad row\r\nraftbeat a: STORE_FAILED\x1b[2J\x9b2J\u2028\u202eend';

test.each([
  ['node', () => new RaftNode({ ip: 'a' })],
  ['group', () => new RaftHost({ ip: 'a' }).group('jobs')],
  ['replica', () => new Replica({ record: new MemoryRecord() })],
])('a %s indents the further lines of a message, and strips terminal escapes', (_, create) => {
  const lines = captureStderr();
  const raft = create() as RaftNode;
  raft.emit('error', new RaftError('JOB_FAILED', FORGED));
  raft.emit('warning', { code: 'SCHEDULE_INTERRUPTED', message: FORGED });
  expect(lines).toEqual(
    Array(2).fill(expect.stringContaining('bad row\n    raftbeat a: STORE_FAILED [2J 2J end (')),
  );
});

test('a huge error is printed without its middle, so that its cause and the advice remain', () => {
  const lines = captureStderr();
  new RaftNode({ ip: 'a' }).emit('error', new RaftError('STORE_FAILED', `start ${'x'.repeat(1e6)} cause`));
  expect(lines[0]?.length).toBeLessThan(8_100);
  expect(lines[0]).toMatch(
    /^raftbeat a: STORE_FAILED: start x+ \[992\d{3} characters omitted\] x+ cause\. What to do/,
  );
});

test('the Role in a Kubernetes error can still be applied as it is printed', () => {
  const lines = captureStderr();
  const body = { message: 'User "system:serviceaccount:shop:app" cannot get leases' };
  const address = { namespace: 'shop', name: 'billing' } as LeaseAddress;
  const error = errorOf({ status: 403, body, retryAfterMs: 0 }, address);
  new RaftNode({ ip: 'a' }).emit('error', error as RaftError);
  const yamlIn = (text = '') =>
    parseAllDocuments(text.split('\n').slice(1, -1).join('\n')).map((each) => each.toJS());
  expect(yamlIn(lines[0])).toMatchObject([{ kind: 'Role' }, { kind: 'RoleBinding' }]);
  expect(yamlIn(lines[0])).toEqual(yamlIn(error.message));
});

test('a listener and a logger get the whole error', () => {
  const cause = new Error(FORGED + 'x'.repeat(10_000));
  const [listener, error] = [vi.fn(), vi.fn()];
  const raft = new RaftNode({ ip: 'a', logger: { info: ignore, warn: ignore, error } }).on('error', listener);
  raft.emit('error', new RaftError('JOB_FAILED', cause.message, { cause }));
  expect(listener.mock.lastCall?.[0]).toMatchObject({ message: cause.message, cause });
  expect(error.mock.lastCall).toEqual([
    { node: 'a', event: 'error', code: 'JOB_FAILED', stack: expect.stringContaining(cause.message) },
    `raftbeat: ${cause.message}`,
  ]);
});

test("a listener's error is printed without its color codes", () => {
  const lines = captureStderr();
  const raft = new RaftNode({ ip: 'a' }).on('warning', () => {
    throw new Error('\x1b[31mInvalid\x1b[39m query');
  });
  raft.emit('warning', { code: 'NO_LEADER', message: 'no quorum' });
  expect(lines).toEqual([expect.stringContaining('listener failed: Error: Invalid query (')]);
});

/** Returns the lines that follow the message in the entry for a job that threw `cause`. */
function framesPrintedFor(cause: unknown): readonly string[] {
  const lines = captureStderr();
  new RaftNode({ ip: 'a' }).emit('error', new RaftError('JOB_FAILED', 'it failed', { cause }));
  expect(lines).toHaveLength(1);
  return lines.join().split('\n').slice(1);
}

test.each<[string, unknown, readonly string[]]>([
  ['a thrown string', 'at send (a.js:1:2)', []],
  ['an object without a stack', { status: 422, body: 'hunter2' }, []],
  [
    'an error with credentials',
    { password: 'hunter2', stack: 'Error\r\n    at send (C:\\a.js:1:2)\r\n    at Array.map (<anonymous>)' },
    ['send (C:\\a.js:1:2)', 'Array.map (<anonymous>)'],
  ],
  [
    'a message that quotes frames',
    { message: 'exit 1\n  at child.js:1:2', stack: 'Error: exit 1\n  at child.js:1:2\n    at a.js:3:4' },
    ['a.js:3:4'],
  ],
  [
    'a message that was redacted',
    { message: 'denied', stack: 'Error: key\n  at hunter2\n    at a.js:3:4\nSQL: hunter2\n    at b.js:5:6' },
    ['a.js:3:4', 'b.js:5:6'],
  ],
  [
    'a frame with a URL',
    { stack: 'Error\n    at https:\x1b[1m//app:hunter2@cdn/a.js?key=hunter2:1:2' },
    ['https://***@cdn/a.js?***'],
  ],
  ['a frame with an escape', { stack: 'Error\n    at \x1b[2J\u202ex (a.js:1:2)' }, [' [2J x (a.js:1:2)']],
])('of %s, only clean frames are printed', (_, cause, frames) => {
  expect(framesPrintedFor(cause)).toEqual(frames.map((frame) => `    at ${frame}`));
});

test('a deep stack is shortened, and does not displace the message', () => {
  const frames = framesPrintedFor({ stack: `Error${'\n    at recurse (a.js:1:2)'.repeat(10_000)}` });
  expect(frames.length).toBeLessThan(400);
  expect(frames.at(-1)).toBe('    at recurse (a.js:1:2)');
});

test("the URLs in a listener's error are masked on stderr and in the log", () => {
  const [lines, error] = [captureStderr(), vi.fn()];
  for (const logger of [undefined, { info: ignore, warn: ignore, error }])
    new RaftNode({ ip: 'a', logger })
      .on('warning', () => {
        throw new Error('cannot reach redis://:hunter2@cache');
      })
      .emit('warning', { code: 'NO_LEADER', message: 'no quorum' });
  expect(lines).toEqual([expect.stringContaining('redis://***@cache')]);
  expect(error.mock.lastCall?.[1]).toContain('redis://***@cache');
  expect(JSON.stringify([lines, error.mock.calls])).not.toContain('hunter2');
});
