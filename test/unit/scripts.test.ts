// Node ignores tsconfig's `paths`, so in a script `raftbeat` means the last build, which can be stale. A script that
// also imported the source would get two copies of each class.
import { globSync, readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

const cwd = fileURLToPath(new URL('../../', import.meta.url));
const SCRIPTS = [
  'test/**/{run,draw-*,add-release,sbom,chart}.ts',
  'test/verify.ts',
  'test/compat/nacos/{raftbeat,original}.ts',
  'test/stress/security/target.ts',
  'examples/playground/build.ts',
];
/** `npm run sim` bundles this script, and the bundler does follow `paths`. */
const BUNDLED = ['test/verification/simulation/run.ts'];

test('the scripts that Node runs directly import the source, and never the build', async () => {
  const entryPoints = globSync(SCRIPTS, { cwd, exclude: BUNDLED });
  const { metafile } = await build({
    absWorkingDir: cwd,
    entryPoints,
    bundle: true,
    write: false,
    metafile: true,
    outdir: 'unused',
    platform: 'node',
    format: 'esm',
    packages: 'external',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  const importsBuild = Object.entries(metafile.inputs).filter(([, { imports }]) =>
    imports.some(({ path }) => /^raftbeat\b/.test(path)),
  );
  expect(entryPoints.length).toBeGreaterThan(15);
  expect(importsBuild.map(([file]) => file)).toEqual([]);
});

// Node's parser rejects some valid TypeScript, such as the `in` operator in the default value of a parameter.
test('Node can strip the types of every source file', () => {
  const failures = globSync('src/**/*.ts', { cwd }).flatMap((file) => {
    try {
      stripTypeScriptTypes(readFileSync(join(cwd, file), 'utf8'));
      return [];
    } catch (error) {
      return `${file}: ${error}`;
    }
  });
  expect(failures).toEqual([]);
});
