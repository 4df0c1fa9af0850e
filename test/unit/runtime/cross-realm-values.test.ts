// Jest runs tests in a separate realm, where the errors, promises and objects that Node creates fail
// `instanceof`.
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { afterEach, expect, test, vi } from 'vitest';
import { isMisconfigured } from '../../../src/replicas/postgres/errors.js';
import { show } from '../../../src/testing/contract.js';
import { Fields } from '../../../src/wire/fields.js';
import { cleanups } from '../../support/cleanups.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { makeDirectory } from '../../support/temp-directory.js';

forbidUnhandledRejections();
afterEach(() => void vi.unstubAllGlobals());

async function singleNode() {
  const errors: string[] = [];
  const raft = new RaftNode({ ip: 'a', registry: true }).on('error', ({ message }) => errors.push(message));
  cleanups.push(() => raft.stop());
  await raft.elect();
  return { raft, errors };
}

test("a FileStore opens in a new directory although Node's errors are from another realm", async () => {
  const [directory, remove] = await makeDirectory();
  const store = new FileStore(join(directory, 'raft'));
  cleanups.push(() => store.close().then(remove));
  vi.stubGlobal('Error', runInNewContext('Error'));
  expect(await store.open('a')).toBeNull();
});

test('an AbortError from another realm is not a job failure', async () => {
  const { raft, errors } = await singleNode();
  const abortError = runInNewContext("Object.assign(new Error('aborted'), { name: 'AbortError' })");
  await new Promise<void>((started) => {
    void raft.whileLeader(({ signal }) => {
      started();
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(abortError)));
    });
  });
  await raft.stop();
  expect(errors).toEqual([]);
});

test("a listener's rejected promise from another realm is reported", async () => {
  const { raft, errors } = await singleNode();
  raft.listen('k', () => runInNewContext("Promise.reject(new Error('boom'))"));
  await raft.publish('k', 1);
  await expect.poll(() => errors, { timeout: 5_000 }).toEqual([expect.stringContaining('boom')]);
});

test('runNow() rejects a Date from another realm that is passed as its options argument', async () => {
  const { raft } = await singleNode();
  void schedule(raft, { name: 'report', cron: '0 3 * * *' }, () => {});
  await expect(controlSchedule(raft, 'report').runNow(runInNewContext('new Date(0)'))).rejects.toMatchObject({
    code: 'BAD_OPTION',
  });
});

test('a driver error from another realm is recognized by its message', () => {
  const error = runInNewContext(
    "new Error('SASL: SCRAM-SERVER-FIRST-MESSAGE: client password must be a string')",
  );
  expect(isMisconfigured(error)).toBe(true);
});

test('the contract suites print the contents of a Map from another realm', () => {
  expect(show(runInNewContext("new Map([['a', 1]])"))).toBe('[["a",1]]');
});

test('a plain object from another realm is a JSON value, and a Date is not', () => {
  const read = (code: string) => new Fields(runInNewContext(code), 'datum', 'BAD_REQUEST').json('value');
  expect(read('({ value: { hosts: [{ port: 1 }] } })')).toEqual({ hosts: [{ port: 1 }] });
  expect(() => read('({ value: { at: new Date() } })')).toThrow('value');
});
