import { build } from 'rolldown';
import { expect, test, vi } from 'vitest';

vi.mock('rolldown', () => ({ build: vi.fn() }));
// Other tests are using the build.
vi.mock('node:fs', async (original) => ({ ...(await original<object>()), writeFileSync: vi.fn() }));

await import(new URL('../../../src/build.mjs', import.meta.url).href);
const { external, output } = vi.mocked(build).mock.lastCall![0] as unknown as {
  external: (id: string) => boolean;
  output: { codeSplitting: { groups: { name: string; test: RegExp }[] } };
};

test('the build bundles everything except Node built-in modules and declared dependencies', () => {
  const packages = ['node:fs', 'debug', '@opentelemetry/api'];
  const files = ['./a.js', '/src/a.ts', 'C:\\src\\a.ts', 'C:/src/a.ts', '\\\\server\\src\\a.ts'];
  expect([...packages, ...files].filter(external)).toEqual(packages);
});

test.each([
  ['C:\\raftbeat\\src\\core\\core.ts', 'core'],
  ['C:\\raftbeat\\src\\index.ts', 'node'],
])('the build puts %s into the %s chunk', (file, chunk) => {
  expect(output.codeSplitting.groups.find((group) => group.test.test(file))?.name).toBe(chunk);
});
