import { MemoryNetwork, RaftNode } from 'raftbeat';
import { expect, onTestFinished, test, vi } from 'vitest';

test('MemoryTransport causes no max-listeners warning with many concurrent requests', async () => {
  const warnings: unknown[] = [];
  const note = (warning: unknown): void => void warnings.push(warning);
  process.on('warning', note);
  onTestFinished(() => void process.off('warning', note));
  const network = new MemoryNetwork();
  const [caller, ...others] = Array.from({ length: 21 }, () => network.transport());
  const ips = others.map((_, at) => `b${at}`);
  await caller?.start('a', () => new Promise(() => {}));
  await Promise.all(others.map((other, at) => other.start(ips[at] ?? '', () => new Promise(() => {}))));
  const { signal } = new AbortController();
  caller?.broadcast(ips, { type: 'peer' }, { signal, answered: () => {} });
  const asked = ips.map((ip) =>
    caller?.request(ip, { type: 'peer' }, { signal: new AbortController().signal }),
  );
  await new Promise((resolve) => setImmediate(resolve));
  expect(warnings).toEqual([]);
  await caller?.stop();
  const outcomes = await Promise.allSettled(asked);
  expect(new Set(outcomes.map(({ status }) => status))).toEqual(new Set(['rejected']));
});

test('MemoryTransport serves concurrent requests without starting an interval timer', async () => {
  const setTimer = vi.spyOn(globalThis, 'setInterval');
  onTestFinished(() => setTimer.mockRestore());
  const network = new MemoryNetwork();
  const [a, b] = [network.transport(), network.transport()];
  const answer = async () => ({ successor: 'c' });
  await Promise.all([a.start('a', answer), b.start('b', answer)]);
  expect(setTimer).not.toHaveBeenCalled();
  const ask = () => a.request('b', { type: 'resign' }, { signal: new AbortController().signal });
  expect(await Promise.all(Array.from({ length: 1_500 }, ask))).toEqual(Array(1_500).fill(await answer()));
});

test('after MemoryNetwork.isolate(), a node can neither send nor receive until heal() is called', async () => {
  const network = new MemoryNetwork();
  const transports = { a: network.transport(), b: network.transport(), c: network.transport() };
  for (const [ip, transport] of Object.entries(transports))
    await transport.start(ip, async () => 'ok' as never);
  const { signal } = new AbortController();
  const outcomes = () =>
    Promise.all(
      (['ab', 'ba', 'bc'] as const).map(([from, to]) =>
        transports[from as 'a'].request(to!, { type: 'peer' }, { signal }).catch(({ code }) => code),
      ),
    );
  network.isolate('A');
  expect(await outcomes()).toEqual(['UNREACHABLE', 'UNREACHABLE', 'ok']);
  network.isolate('c');
  network.heal('a');
  expect(await outcomes()).toEqual(['ok', 'ok', 'UNREACHABLE']);
  network.heal();
  expect(await outcomes()).toEqual(['ok', 'ok', 'ok']);
});

test('MemoryNetwork.isolate() drops a reply that the isolated node was about to send', async () => {
  const network = new MemoryNetwork();
  const [a, b] = [network.transport(), network.transport()];
  await a.start('a', async () => 'ok' as never);
  await b.start('b', async () => network.isolate('b') as never);
  await expect(a.request('b', { type: 'peer' }, new AbortController())).rejects.toMatchObject({
    code: 'UNREACHABLE',
  });
});

test.each(['isolate', 'heal'] as const)(
  'MemoryNetwork.%s() throws if given a RaftNode instead of a node id',
  (method) => {
    expect(() => new MemoryNetwork()[method](new RaftNode({ ip: 'a' }) as never)).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(/^ip: /) }),
    );
  },
);
