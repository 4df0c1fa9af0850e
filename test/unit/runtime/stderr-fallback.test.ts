import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { RaftError, RaftNode } from 'raftbeat';
import { publishDiagnostics } from 'raftbeat/diagnostics';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { LeaseAddress } from '../../../src/replicas/kubernetes/api.js';
import { errorOf } from '../../../src/replicas/kubernetes/errors.js';

const ignore = (): void => {};

function captureStderr(): string[] {
  const lines: string[] = [];
  const spy = vi.spyOn(console, 'error').mockImplementation((line) => void lines.push(line));
  onTestFinished(() => spy.mockRestore());
  return lines;
}

test.each([
  ['schedule "tenant-1" failed', 'schedule "tenant-2" failed', 2],
  ['schedule "1" failed', 'schedule "2" failed', 2],
  ['no database for tenant-1', 'no database for tenant-2', 2],
  ['attempt 1 of 3 failed after 12ms', 'attempt 2 of 3 failed after 7ms', 1],
  ['"a" lost 2027-01-10T03:00:00.000Z: "b"', '"a" lost 2027-01-11T04:00:00.000Z: "b"', 1],
])('%s and %s have %i cause(s)', (first, second, count) => {
  const lines = captureStderr();
  const raft = new RaftNode({ ip: 'a' });
  for (const message of [first, second]) raft.emit('error', new RaftError('JOB_FAILED', message));
  expect(lines).toHaveLength(count);
});

test.each([
  ['schedule "orders"', 'schedule "backup"'],
  ['schedule "a \\"b\\" c"', 'schedule "a \\"b\\" d"'],
  ['the whileLeader job "orders"', 'the whileLeader job "backup"'],
  ['the whileLeader job', 'the whileLeader job "backup"'],
])('errors with ids from %s do not silence %s', (noisy, quiet) => {
  const lines = captureStderr();
  const raft = new RaftNode({ ip: 'a' });
  const fail = (job: string, reason: string) =>
    raft.emit('error', new RaftError('JOB_FAILED', `${job} failed: ${reason}`));
  for (let id = 0; id < 150; id++) fail(noisy, `"order-${id}" has no address`);
  fail(quiet, 'the disk is full');
  expect(lines.slice(99)).toEqual([
    expect.stringContaining('order-99'),
    expect.stringContaining('disk is full'),
  ]);
});

test('at most 100 jobs are printed for one code, and those can still report another cause', () => {
  const lines = captureStderr();
  const raft = new RaftNode({ ip: 'a' });
  for (let id = 0; id < 150; id++) raft.emit('error', new RaftError('JOB_FAILED', `schedule "${id}" failed`));
  raft.emit('error', new RaftError('JOB_FAILED', 'schedule "0" timed out'));
  expect(lines.slice(99)).toEqual([expect.stringContaining('"99"'), expect.stringContaining('timed out')]);
});

test('the same job failure is printed once for each group', () => {
  const lines = captureStderr();
  const host = new RaftHost({ ip: 'a' });
  for (const name of ['tenant-1', 'tenant-2', 'tenant-1'])
    host.group(name).emit('error', new RaftError('JOB_FAILED', 'the job failed'));
  expect(lines).toEqual([expect.stringContaining('"tenant-1"'), expect.stringContaining('"tenant-2"')]);
});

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
