import { MemoryNetwork } from 'raftbeat';
import { expect, onTestFinished, test, vi } from 'vitest';

test('many concurrent requests cause no max-listeners warning', async () => {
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

test('serves concurrent requests without starting an interval timer', async () => {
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
