import type { StoredState } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C, IN_USE } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

describe('startup warnings:', () => {
  test('EMPTY_STORE is emitted only for an empty durable store', async () => {
    for (const [durable, stored, expected] of [
      [true, null, ['warning EMPTY_STORE']],
      [true, { term: 0, voteFor: null, promisedMs: 0 }, []],
      [false, null, []],
    ] as const) {
      const cluster = new NodeCluster([A, B, C], { durable, stored });
      await cluster.node(A).start();
      expect(cluster.peer(A).events).toEqual(expected);
    }
  });

  test('EMPTY_STORE advises calling addPeer() only if the registry is enabled and automatic readmission is off', async () => {
    for (const options of [{}, { readmit: false }, { registry: true }, { registry: true, readmit: false }]) {
      const cluster = new NodeCluster([A, B, C], { durable: true, stored: null, ...options });
      const messages: string[] = [];
      cluster.node(A).on('warning', ({ message }) => messages.push(message));
      await cluster.node(A).start();
      expect(messages.map((message) => message.includes('addPeer'))).toEqual([
        options.registry === true && options.readmit === false,
      ]);
    }
  });

  test('NACOS_RULES is emitted on each start under the Nacos rules', async () => {
    const cluster = new NodeCluster([A, B, C], { rules: 'nacos' });
    const { node, events } = cluster.peer(A);
    await node.start();
    expect(events).toEqual(['warning NACOS_RULES']);
    await node.stop();
    await node.start();
    expect(events).toEqual(['warning NACOS_RULES', 'warning NACOS_RULES']);
  });

  test('start() succeeds even if a warning listener throws', async () => {
    const cluster = new NodeCluster([A, B, C], { durable: true, stored: null });
    const { node, errors } = cluster.peer(A);
    node.on('warning', () => {
      throw new Error('a listener');
    });
    await node.start();
    expect(errors).toMatchObject([{ code: 'LISTENER_FAILED' }]);
  });
});

test('a node explains its startup wait in the log only if its store is empty', async () => {
  const logged = async (stored: StoredState | null) => {
    const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    await new NodeCluster([A, B, C], { stored, logger }).node(A).start();
    return logger.info.mock.calls.map(([, message]) => message);
  };
  expect(await logged(null)).toEqual([expect.stringContaining('found no earlier election')]);
  expect(await logged(IN_USE)).toEqual([]);
});
