/**
 * Installs the packed tarball and tests it with `import`, `require`, bundlers and the CLI.
 *
 *     npm run verify -- package
 *
 * `--node PATH` runs the package on another Node, which may be too old for the development tools.
 * `--typescript VERSION` installs that compiler, and checks the declarations with it.
 */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type BuildOptions, build } from 'esbuild';
import { build as rolldown } from 'rolldown';
import { environmentOf, readDocument } from '../../../docs/documents.ts';
import { freeAddresses } from '../../../support/ports.ts';
import { tarball } from '../../../support/tarball.ts';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const INSTALL = ['install', '--no-audit', '--no-fund', '--silent'] as const;
const TIMEOUT_MS = 300_000;

/** A program that compiles only if the type declarations omit the members that are marked as internal. */
const INTERNAL_MEMBER = `import type { RaftCore } from 'raftbeat';
// @ts-expect-error
export type State = RaftCore['state'];
`;

const { node, typescript } = parseArgs({
  options: { node: { type: 'string', default: process.execPath }, typescript: { type: 'string' } },
}).values;
const { bin, exports, peerDependencies, version } = JSON.parse(
  readFileSync(join(ROOT, 'package.json'), 'utf8'),
);
const entries = Object.keys(exports)
  .filter((name) => name !== './package.json')
  .map((name) => name.replace('.', 'raftbeat'));
const folder = mkdtempSync(join(tmpdir(), 'raftbeat-installed-'));
const compiler =
  typescript === undefined
    ? join(ROOT, 'node_modules/@typescript/native')
    : join(folder, 'node_modules/typescript');
let failures = 0;

/** Runs a command in the consumer project and returns its output. Throws if it fails. */
function run(command: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): string {
  const { status, stdout, stderr, error } = spawnSync(command, args, {
    cwd: folder,
    env: { ...process.env, NODE_ENV: undefined, ...env },
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  });
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error ?? `${stdout}\n${stderr}`}`);
  return stdout;
}

/** Runs one check and reports whether its output is `expected`. */
async function check(name: string, action: () => Promise<string> | string, expected: string): Promise<void> {
  try {
    const printed = (await action()).trim();
    if (printed !== expected) throw new Error(`expected '${expected}', got '${printed}'`);
    console.log(`ok       ${name}`);
  } catch (error) {
    failures++;
    console.log(`NOT OK   ${name}\n${error instanceof Error ? error.message : error}`);
  }
}

/** Creates the consumer project. */
function install(): void {
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  run('npm', [...INSTALL, tarball(), ...(typescript === undefined ? [] : [`typescript@${typescript}`])]);
  // Link the optional packages. Do not run npm afterwards, because npm would prune the folders that these
  // links point to.
  for (const name of [...Object.keys(peerDependencies), '@types/node']) {
    const link = join(folder, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules', name), link);
  }
  for (const name of ['program.mjs', 'page.mjs', 'listeners.mjs'])
    copyFileSync(fileURLToPath(new URL(name, import.meta.url)), join(folder, name));
}

/** Returns a program that loads the given subpaths. `get` is either `import` or `require`. */
function loaderProgram(get: string, names: readonly string[] = entries): string {
  return `async function main() {
    for (const name of ${JSON.stringify(names)})
      if (Object.keys(await ${get}(name)).length === 0) throw new Error(name + ' is empty');
    console.log('imported');
  }
  main();`;
}

async function bundled(entry: string, options: BuildOptions): Promise<string> {
  const outfile = join(folder, `bundle-of-${entry}.${options.format === 'esm' ? 'mjs' : 'cjs'}`);
  const entryPoints = [join(folder, entry)];
  await build({ entryPoints, outfile, bundle: true, format: 'cjs', logLevel: 'error', ...options });
  return outfile;
}

/**
 * Bundles a program that loads raftbeat with both `import` and `require`, and checks that the bundle contains
 * only one copy of raftbeat.
 */
async function checkOneCopy(): Promise<void> {
  writeFileSync(join(folder, 'required.cjs'), "module.exports = require('raftbeat');");
  writeFileSync(
    join(folder, 'both.mjs'),
    `import { RaftNode } from 'raftbeat';
    import required from './required.cjs';
    console.log(RaftNode === required.RaftNode);`,
  );
  const variants: BuildOptions[] = [
    { platform: 'node' },
    { platform: 'browser' },
    { platform: 'node', conditions: ['production'] },
  ];
  for (const options of variants)
    await check(
      `one copy, esbuild with ${JSON.stringify(options)}`,
      async () => run(node, [await bundled('both.mjs', options)]),
      'true',
    );
  const file = join(folder, 'rolled.mjs');
  await check(
    'one copy, rolldown',
    async () => {
      await rolldown({ input: join(folder, 'both.mjs'), platform: 'node', output: { file } });
      return run(node, [file]);
    },
    'true',
  );
}

async function checkTypes(): Promise<void> {
  const release: string = JSON.parse(readFileSync(join(compiler, 'package.json'), 'utf8')).version;
  const tsc = [join(compiler, 'bin/tsc'), '--noEmit', '--strict', '--target', 'es2022', '--types', 'node'];
  // TypeScript 5 defaults to node10 resolution under "module": "commonjs". Later versions default to bundler.
  const commonJsResolution = release.startsWith('5.') ? 'node10' : 'bundler';
  copyFileSync(join(folder, 'types.ts'), join(folder, 'types.cts'));
  for (const [file, module, resolution] of [
    ['types.ts', 'NodeNext', 'NodeNext'],
    ['types.cts', 'NodeNext', 'NodeNext'],
    ['types.cts', 'Node16', 'Node16'],
    ['types.ts', 'CommonJS', commonJsResolution],
    ['types.ts', 'ESNext', 'bundler'],
  ] as const)
    await check(
      `TypeScript ${release}, ${file}, ${resolution}, without skipLibCheck`,
      () => run(node, [...tsc, '--module', module, '--moduleResolution', resolution, file]),
      '',
    );
}

/** Runs the README's programs that end by themselves. Those in TypeScript are first compiled in strict mode. */
async function checkReadme(): Promise<void> {
  const tsc = [join(compiler, 'bin/tsc'), '--strict', '--target', 'es2022', '--module', 'NodeNext'];
  for (const snippet of readDocument('README.md').snippets) {
    const { name, code, language, kind } = snippet;
    if (kind !== 'script') continue;
    writeFileSync(join(folder, `${name}.${language}`), code);
    const compileAndRun = (): string => {
      if (language === 'ts') run(node, [...tsc, '--types', 'node', `${name}.ts`]);
      return String(/lead/.test(run(node, [`${name}.js`], environmentOf(snippet))));
    };
    await check(`the program ${name} names a leader`, compileAndRun, 'true');
  }
}

async function checkAll(): Promise<void> {
  install();
  console.log(`Node ${run(node, ['--version']).trim()}`);
  writeFileSync(join(folder, 'imports.mjs'), loaderProgram('import'));
  writeFileSync(join(folder, 'requires.cjs'), loaderProgram('require'));
  writeFileSync(
    join(folder, 'types.ts'),
    entries.map((name, at) => `export * as e${at} from '${name}';\n`).join('') + INTERNAL_MEMBER,
  );
  await check('node, import', () => run(node, ['imports.mjs']), 'imported');
  await check('node, require', () => run(node, ['--no-warnings', 'requires.cjs']), 'imported');
  // NestJS 12 itself needs require(esm). The `frameworks` part loads that subpath in Jest, with older versions.
  const withoutNest = entries.filter((name) => name !== 'raftbeat/nestjs');
  writeFileSync(join(folder, 'requires-commonjs.cjs'), loaderProgram('require', withoutNest));
  await check(
    'node, require without require(esm)',
    () => run(node, ['--no-experimental-require-module', 'requires-commonjs.cjs']),
    'imported',
  );
  const ips = await freeAddresses(3);
  await check('node, an election', () => run(node, ['program.mjs', ...ips]), 'elected');
  await check(
    'listeners, with the newest eventemitter3',
    () => run(node, ['listeners.mjs']),
    'on once on context',
  );
  await check('the command', () => run('npx', ['raftbeat', '--version']), version);
  await check(
    'node, the command',
    () => run(node, [join('node_modules/raftbeat', bin.raftbeat), '--version']),
    version,
  );
  await checkTypes();
  await checkReadme();
  await check(
    'bundled for node',
    async () => run(node, [await bundled('program.mjs', { platform: 'node' }), ...ips]),
    'elected',
  );
  await check(
    'bundled for node, as an ES module',
    async () => run(node, [await bundled('program.mjs', { platform: 'node', format: 'esm' }), ...ips]),
    'elected',
  );
  await check(
    'bundled for browsers',
    async () => run(node, [await bundled('page.mjs', { platform: 'browser', minify: true })]),
    'elected',
  );
  await checkOneCopy();
}

try {
  await checkAll();
} finally {
  rmSync(folder, { recursive: true, force: true });
}
process.exitCode = failures === 0 ? 0 : 1;
