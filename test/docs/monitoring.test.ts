import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { expect, test } from 'vitest';
import { HOST, LEADER, telling } from '../support/virtual/watched.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const monitoring = readFileSync(`${root}src/docs/monitoring.md`, 'utf8');
const events = readFileSync(`${root}src/docs/events.md`, 'utf8');
const sources = readdirSync(`${root}src`, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => readFileSync(`${root}src/${name}`, 'utf8'));

/** Returns the distinct captures of `pattern` in the sources, sorted. */
function inSources(pattern: RegExp): readonly string[] {
  return [
    ...new Set(sources.flatMap((text) => [...text.matchAll(pattern)].map(([, found]) => found as string))),
  ].sort();
}

test('the metrics and labels in the manual match the exported metrics', async () => {
  const registry = new Registry();
  exportToPrometheus([telling(LEADER), telling(HOST)], registry);
  const exported = (await registry.getMetricsAsJSON()).map(({ name, values }) => [
    name,
    [...new Set(values.flatMap(({ labels }) => Object.keys(labels)))]
      .filter((label) => label !== 'ip')
      .sort(),
  ]);
  const named = [...monitoring.matchAll(/^\| (`raftbeat_.*?) \| (.*?) \|/gm)].flatMap(
    ([, names = '', labels = '']) => quoted(names).map((name) => [name, quoted(labels).toSorted()]),
  );
  expect(new Map(named as [string, string[]][])).toEqual(new Map(exported as [string, string[]][]));
});

function quoted(text: string): readonly string[] {
  return [...text.matchAll(/`([^`\n]+)`/g)].map(([, word]) => word as string);
}

test('the `DEBUG` namespaces in the manual match the namespaces in the source code', () => {
  const [, paragraph = ''] = /\n`DEBUG` accepts ([\s\S]*?)(?:\n\n|$)/.exec(monitoring) ?? [];
  expect(quoted(paragraph).toSorted()).toEqual(inSources(/createDebug\('([^']+)'\)/g));
});

/** Returns the members of the union of codes in a source file. */
function codesIn(path: string): readonly string[] {
  const codes = readFileSync(root + path, 'utf8').match(/(?<=^ +\| ')[A-Z_]+/gm) ?? [];
  expect(codes.length).toBeGreaterThan(0);
  return codes;
}

test('the manual explains every warning and lists every error code', () => {
  for (const code of codesIn('src/runtime/health/warnings.ts')) expect(events).toContain(`\n| \`${code}\` |`);
  for (const code of codesIn('src/core/errors.ts')) expect(quoted(events)).toContain(code);
});
