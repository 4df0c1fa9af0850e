// Each test uses two nodes, stores or zones that differ, and checks state that a process could mix up.
import { EventEmitter } from 'node:events';
import { mkdirSync, renameSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { RaftNode } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { moment } from '../../../src/observe/page/format.ts';
import { warnOfUnknownFields } from '../../../src/runtime/options/unknown-options.ts';
import { FileLock } from '../../../src/stores/lock.ts';
import { cleanups } from '../../support/cleanups.ts';
import { A, B } from '../../support/constants.ts';
import { settle } from '../../support/promises.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

/** Starts a node for each list of signals. The application handles them too, so the process does not exit. */
async function listening(...lists: readonly NodeJS.Signals[][]) {
  const key = Symbol.for('raftbeat: exits by signal');
  const emitter = new EventEmitter();
  vi.stubGlobal(key, undefined);
  cleanups.push(() => vi.unstubAllGlobals());
  vi.spyOn(process, 'kill').mockReturnValue(true);
  vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  for (const method of ['on', 'off', 'listeners'] as const)
    vi.spyOn(process, method).mockImplementation(emitter[method].bind(emitter) as never);
  const nodes = lists.map((stopOnSignals) => new NodeCluster([A], { stopOnSignals }).node(A));
  for (const node of nodes) await node.start();
  const runningAfter = async (signal: string): Promise<boolean[]> => {
    emitter.once(signal, () => {}).emit(signal, signal);
    await settle();
    return nodes.map((node) => node.metrics().isRunning);
  };
  return { nodes, runningAfter };
}

test('a signal stops only the nodes that listen for it', async () => {
  const { runningAfter } = await listening(['SIGTERM'], ['SIGINT'], []);
  expect(await runningAfter('SIGINT')).toEqual([true, false, true]);
  expect(await runningAfter('SIGTERM')).toEqual([false, false, true]);
});

test.each([0, 1])(
  'after node %d of two with the same id has stopped, a signal stops the other',
  async (at) => {
    const { nodes, runningAfter } = await listening(['SIGTERM', 'SIGINT'], ['SIGTERM']);
    await nodes[at]!.stop();
    expect(await runningAfter('SIGTERM')).toEqual([false, false]);
  },
);

test('two nodes without a warning listener each print the same warning', () => {
  const print = vi.spyOn(console, 'error').mockReturnValue();
  for (const ip of [A, B]) new RaftNode({ ip }).emit('warning', { code: 'NO_LEADER', message: 'no quorum' });
  expect(print.mock.calls).toEqual([A, B].map((ip) => [expect.stringContaining(`${ip}: NO_LEADER`)]));
});

test('an unknown field is reported once for each combination of API and field', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  for (const _ of [1, 2]) {
    warnOfUnknownFields('first', { color: 1 }, []);
    warnOfUnknownFields('first', { size: 1 }, []);
    warnOfUnknownFields('second', { color: 1 }, []);
  }
  expect(warn.mock.calls.map(([message]) => message)).toEqual(
    [/first.*color/, /first.*size/, /second.*color/].map((text) => expect.stringMatching(text)),
  );
});

test("a failed release of one store's lock does not unlock another store", async () => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const [held, broken] = [join(directory, 'held'), join(directory, 'broken')];
  const [lock, brokenLock] = [
    await FileLock.acquire(held, () => {}),
    await FileLock.acquire(broken, () => {}),
  ];
  cleanups.push(() => lock.release());
  // A directory in place of the lock file makes the release fail.
  renameSync(broken, `${broken}.moved`);
  mkdirSync(broken);
  await expect(brokenLock.release()).rejects.toThrow();
  rmdirSync(broken);
  await expect(FileLock.acquire(held, () => {})).rejects.toMatchObject({ code: 'STORE_IN_USE' });
});

test('the status page formats the same time in each time zone', () => {
  const times = ['UTC', 'Asia/Tokyo', 'UTC'].map((zone) => moment(0, zone).slice(11, 16));
  expect(times).toEqual(['00:00', '09:00', '00:00']);
});
