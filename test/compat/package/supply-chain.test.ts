import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

/** A lock file entry. */
interface Locked {
  readonly integrity?: string;
  readonly resolved?: string;
  readonly dev?: boolean;
  readonly hasInstallScript?: boolean;
}

const { '': _, ...locked }: Record<string, Locked> = JSON.parse(read('package-lock.json')).packages;
/** Two direct dependencies and one transitive dependency. */
const SHIPPED = ['debug', 'eventemitter3', 'ms'];

test('the runtime dependency tree has three packages', () => {
  const shipped = Object.keys(locked).filter((path) => locked[path]?.dev !== true);
  expect(shipped).toEqual(SHIPPED.map((name) => `node_modules/${name}`));
});

test('the lock file has integrity hashes and no registry URLs', () => {
  const loose = Object.entries(locked).filter(
    ([, { integrity, resolved }]) => !integrity?.startsWith('sha512-') || resolved !== undefined,
  );
  expect(loose).toEqual([]);
});

test('every install script is denied, so that npm ci does not warn about it', () => {
  const denials = Object.keys(locked)
    .filter((path) => locked[path]?.hasInstallScript)
    .map((path) => [path.split('node_modules/').at(-1), false]);
  expect(JSON.parse(read('package.json')).allowScripts).toEqual(Object.fromEntries(denials));
});

test('the bill of materials lists the runtime dependencies with their hashes', () => {
  const script = ['test/compat/package/sbom.ts'];
  const { metadata, components } = JSON.parse(
    execFileSync(process.execPath, script, { cwd: root, encoding: 'utf8' }),
  );
  const { version } = JSON.parse(read('package.json'));
  expect(metadata.component.purl).toBe(`pkg:npm/raftbeat@${version}`);
  expect(components.map(({ name }: { readonly name: string }) => name)).toEqual(SHIPPED);
  for (const { name, hashes } of components) {
    const hash = Buffer.from(hashes[0].content, 'hex').toString('base64');
    expect(`sha512-${hash}`).toBe(locked[`node_modules/${name}`]?.integrity);
  }
});

test('a release audits the dependencies before packing', () => {
  const steps: readonly { readonly run?: string }[] = parse(read('.github/workflows/release.yml')).jobs.pack
    .steps;
  const runs = steps.flatMap(({ run }) => run ?? []);
  expect(runs).toContain('npm audit --omit=dev --include=prod');
  expect(runs.indexOf('npm audit --omit=dev --include=prod')).toBeLessThan(runs.indexOf('npm pack'));
});

test('the CI publish job runs no dev dependencies, and every GitHub action is pinned', () => {
  const { permissions, jobs } = parse(read('.github/workflows/release.yml'));
  expect(permissions).toEqual({});
  expect(jobs.pack.permissions).toEqual({ contents: 'read' });
  const steps: readonly { readonly run?: string; readonly uses?: string }[] = jobs.publish.steps;
  expect(steps.flatMap(({ run }) => run?.split(' ').slice(0, 2).join(' ') ?? [])).toEqual([
    'npm publish',
    'gh release',
  ]);
  for (const { uses } of [...jobs.pack.steps, ...steps])
    if (uses !== undefined) expect(uses).toMatch(/^actions\/[\w-]+@[\da-f]{40}$/);
});

test('a release is published only after .ci/run and the macOS and Windows jobs have passed', () => {
  const { checks, pack, publish } = parse(read('.github/workflows/release.yml')).jobs;
  expect([publish.needs, pack.needs]).toEqual(['pack', 'checks']);
  expect(checks.with).toEqual({ full: true });
  const { on, jobs } = parse(read(checks.uses));
  expect(on).toHaveProperty('workflow_call');
  expect(jobs.run.steps).toContainEqual({ run: expect.stringMatching(/^\.ci\/run /) });
  expect(jobs.laptops.strategy.matrix.os).toEqual(['windows-latest', 'macos-latest']);
  expect(jobs.laptops.steps).toContainEqual({ run: 'npm test' });
});
