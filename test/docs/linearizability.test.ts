import { expect, test, vi } from 'vitest';

test('the recipe for linearizability reports the stale read', async () => {
  using log = vi.spyOn(console, 'log').mockImplementation(() => {});
  await import('../../examples/recipes/linearizability.ts');
  expect(log.mock.calls).toEqual([[expect.stringMatching(/^not linearizable: .*read/s)]]);
});
