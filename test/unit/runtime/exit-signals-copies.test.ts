import { RaftNode } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { PATIENCE_MS } from '../../support/patience.ts';
import { gate } from '../../support/promises.ts';

test('when the package is loaded more than once, the process waits for every node to stop before exiting', async () => {
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
  const node = new RaftNode({ ip: 'a', stopOnSignals: ['SIGUSR2'] });
  await node.start();
  vi.resetModules();
  const copy = await import('raftbeat');
  const { shut: closed, open: close } = gate();
  const transport = { start: async () => {}, request: vi.fn(), stop: () => closed };
  const slow = new copy.RaftNode({ ip: 'b', transport, stopOnSignals: ['SIGUSR2'] });
  await slow.start();
  process.emit('SIGUSR2', 'SIGUSR2');
  await node.stop();
  await node.start(); // Simulate a program that restarts stopped nodes.
  process.emit('SIGUSR2', 'SIGUSR2');
  await node.stop();
  expect(kill).not.toHaveBeenCalled();
  close();
  await vi.waitUntil(() => kill.mock.calls.length > 0, PATIENCE_MS);
  expect(process.listenerCount('SIGUSR2')).toBe(0);
});
