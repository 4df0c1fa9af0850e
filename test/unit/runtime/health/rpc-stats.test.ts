import { RaftError, type Transport } from 'raftbeat';
import { expect, test } from 'vitest';
import { RpcClient } from '../../../../src/runtime/driving/rpc-client.ts';
import { RpcStats } from '../../../../src/runtime/reporting/rpc-stats.ts';
import { VirtualProcess } from '../../../support/virtual/time.ts';

test('RpcStats excludes vote requests from the measured round-trip time', () => {
  const traffic = new RpcStats();
  traffic.answered('b:1', 'vote', { granted: true }, 10, 40);
  expect(traffic.linkTo('b:1', 45)).toEqual({
    ip: 'b:1',
    roundTripMs: null,
    smoothedRoundTripMs: null,
    silentMs: 5,
    problem: null,
  });
});

test('RpcStats counts each reply to a broadcast, and each peer that does not reply', () => {
  let now = 0;
  let onReply = (_from: string, _reply: unknown): void => {};
  const transport: Transport = {
    start: async () => {},
    stop: async () => {},
    request: () => new Promise(() => {}),
    broadcast: (_to, _request, options) => {
      onReply = options.answered;
    },
  };
  const traffic = new RpcStats();
  const requests = new RpcClient(transport, new VirtualProcess(() => now), 1_000, traffic);
  const beats = { type: 'beats', ip: 'a:1' } as unknown as Parameters<RpcClient['publish']>[1];
  requests.publish(
    ['b:1', 'c:1', 'd:1'],
    beats,
    () => {},
    () => {},
  );
  now = 3;
  onReply('b:1', { version: 1 });
  onReply('c:1', { code: 'BUSY', message: 'too many' });
  requests.abortAll(new RaftError('NOT_RUNNING', 'over'));
  expect(traffic.metrics().sent).toEqual({ beats: { answered: 1, refused: 1, timedOut: 0, failed: 1 } });
  expect(traffic.linkTo('b:1', 5)).toMatchObject({ roundTripMs: 3, silentMs: 2 });
  expect(traffic.linkTo('d:1', 5).silentMs).toBeNull();
});
