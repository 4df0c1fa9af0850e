// Jest runs tests in a separate realm, where the errors, promises and objects that Node creates fail
// `instanceof`.
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { MemoryNetwork, RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { transportContract } from 'raftbeat/testing';
import { afterEach, expect, test, vi } from 'vitest';
import { isMisconfigured } from '../../../src/replicas/postgres/errors.ts';
import { show } from '../../../src/testing/contract.ts';
import { Fields } from '../../../src/wire/fields.ts';
import { cleanups } from '../../support/cleanups.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

forbidUnhandledRejections();
afterEach(() => void vi.unstubAllGlobals());

async function singleNode() {
  const errors: string[] = [];
  const raft = new RaftNode({ ip: 'a', registry: true }).on('error', ({ message }) => errors.push(message));
  cleanups.push(() => raft.stop());
  await raft.elect();
  return { raft, errors };
}

test("a FileStore can open a new directory even when Node's errors come from another `vm` context", async () => {
  const [directory, remove] = await makeDirectory();
  const store = new FileStore(join(directory, 'raft'));
  cleanups.push(() => store.close().then(remove));
  vi.stubGlobal('Error', runInNewContext('Error'));
  expect(await store.open('a')).toBeNull();
});

test('when an aborted job throws an AbortError from another `vm` context, no failure is reported', async () => {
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

test("a node reports a listener's rejection even if the promise comes from another `vm` context", async () => {
  const { raft, errors } = await singleNode();
  raft.listen('k', () => runInNewContext("Promise.reject(new Error('boom'))"));
  await raft.publish('k', 1);
  await expect.poll(() => errors).toEqual([expect.stringContaining('boom')]);
});

test('runNow() rejects a Date as the options argument, even a Date from another `vm` context', async () => {
  const { raft } = await singleNode();
  void schedule(raft, { name: 'report', cron: '0 3 * * *' }, () => {});
  await expect(controlSchedule(raft, 'report').runNow(runInNewContext('new Date(0)'))).rejects.toMatchObject({
    code: 'BAD_OPTION',
  });
});

test('isMisconfigured() recognizes a database driver error from another `vm` context', () => {
  const error = runInNewContext(
    "new Error('SASL: SCRAM-SERVER-FIRST-MESSAGE: client password must be a string')",
  );
  expect(isMisconfigured(error)).toBe(true);
});

test('the contract test suites can print a Map that was created in another `vm` context', () => {
  expect(show(runInNewContext("new Map([['a', 1]])"))).toBe('[["a",1]]');
});

test('JSON validation accepts a plain object from another `vm` context, but rejects a Date', () => {
  const read = (code: string) => new Fields(runInNewContext(code), 'datum', 'BAD_REQUEST').json('value');
  expect(read('({ value: { hosts: [{ port: 1 }] } })')).toEqual({ hosts: [{ port: 1 }] });
  expect(() => read('({ value: { at: new Date() } })')).toThrow('value');
});

/** Runs the contract's case for an aborted request on transports that reject with `reason`. */
function checkAbortWith(reason: unknown): Promise<void> {
  const network = new MemoryNetwork();
  const ips = ['a', 'b', 'c'];
  const transports = ips.map(() => {
    const transport = network.transport();
    const request = transport.request.bind(transport);
    transport.request = (...args) => request(...args).catch(() => Promise.reject(reason));
    return transport;
  });
  const cases = transportContract({ create: async () => ({ ips, transports, async dispose() {} }) });
  return cases.find(({ name }) => name.includes('rejects an aborted request'))!.run();
}

test.each([AbortSignal.abort().reason, new Error('aborted')])(
  'the transport contract accepts an $name from another `vm` context',
  async (reason) => {
    vi.stubGlobal('Error', runInNewContext('Error'));
    await expect(checkAbortWith(reason)).resolves.toBeUndefined();
  },
);

test.each(['aborted', { name: 'AbortError', message: 'aborted' }])(
  'the transport contract does not accept %j as an error',
  async (reason) => {
    await expect(checkAbortWith(reason)).rejects.toThrow('should reject with an Error');
  },
);
