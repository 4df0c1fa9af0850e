import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { compiled } from '../support/compiled.js';
import { freeAddresses } from '../unit/transports/ports.js';
import { anchorsOf, DOCUMENTS, linksOf, ROOT, type Snippet } from './documents.js';

/** Inside the package, so that `raftbeat` means this package. */
const folder = `${ROOT}test/docs/.snippets/`;

/** Writes a program that Node runs as it is, with free ports instead of 7001, 7002 and 7003. */
async function write({ name, code }: Snippet): Promise<string> {
  const ports = (await freeAddresses(3)).map((address) => address.split(':')[1]);
  const file = `${folder}${name}.js`;
  const own = code.replaceAll(/\b700([123])\b/g, (_, at) => ports[Number(at) - 1] ?? '');
  writeFileSync(file, transformSync(own, { loader: 'ts', format: 'esm', target: 'node20' }).code);
  return file;
}

interface Run {
  readonly child: ChildProcess;
  /** Returns everything that it has printed so far. */
  text(): string;
  readonly exit: Promise<number | null>;
}

/** Runs Node with `args`; calls `printed` whenever it prints. */
function run(args: readonly string[], printed: () => void = () => {}): Run {
  const child = spawn(process.execPath, args, { cwd: folder });
  let text = '';
  const read = (chunk: Buffer): void => {
    text += chunk.toString();
    printed();
  };
  child.stdout.on('data', read);
  child.stderr.on('data', read);
  return { child, text: () => text, exit: new Promise((resolve) => child.on('close', resolve)) };
}

beforeAll(() => mkdirSync(folder, { recursive: true }));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const snippets = DOCUMENTS.flatMap((document) => document.snippets);
const first = snippets[0] as Snippet;
const steady = pathToFileURL(await compiled(new URL('steady.ts', import.meta.url))).href;
const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));

test('The snippets of all documents compile', async () => {
  for (const { name, code } of snippets) writeFileSync(`${folder}${name}.ts`, code);
  writeFileSync(
    `${folder}tsconfig.json`,
    JSON.stringify({
      extends: '../../../tsconfig.json',
      compilerOptions: { lib: ['ES2023', 'ESNext.Disposable'], noUnusedLocals: false, paths: {} },
      include: ['./*.ts', '../untyped.d.ts'],
    }),
  );
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [tsc, '-p', folder], { encoding: 'utf8' });
  expect(status, stdout).toBe(0);
});

test('The README is short, and begins with a sentence, a short program, and how each member starts it', () => {
  const { text = '' } = DOCUMENTS[0] ?? {};
  const [heading, start] = text.split(`\`\`\`ts\n${first.code}\`\`\`\n`);
  expect(heading).toMatch(/^# raftbeat\n\n[^.]+\.\n\n$/);
  expect(first.code.split('\n').filter((line) => /^(?!import)\S/.test(line)).length).toBeLessThan(8);
  const [, list = ''] = /members = \[(.*)\]/.exec(first.code) ?? [];
  const commands = list.split(', ').map((ip) => `node leader.mjs ${ip.slice(1, -1)}\n`);
  expect(start).toContain(commands.join(''));
  expect(text.split('\n').length).toBeLessThanOrEqual(151);
});

test('The table at the end of the README lists each page of the manual: the site has no others', () => {
  const [, table = ''] = (DOCUMENTS[0]?.text ?? '').split('\n## Pages\n');
  for (const { path } of DOCUMENTS.filter((document) => document.path.startsWith('src/docs/')))
    expect(table).toContain(`](${path})`);
});

test.concurrent.each(snippets.filter(({ runs }) => runs === 'member'))(
  'The program $name elects one leader of three processes, and only that one does the job',
  async (snippet) => {
    const file = await write(snippet);
    const ips = [...new Set(readFileSync(file, 'utf8').match(/\b127\.0\.0\.1:\d+/g))];
    expect(ips).toHaveLength(3);
    const jobs = (): readonly string[] => runs.flatMap(({ text }) => text().match(/^.*\bjob\b.*$/gm) ?? []);
    const runs: Run[] = [];
    await new Promise<void>((resolve) => {
      const look = (): void => {
        const allKnow = runs.length === 3 && runs.every(({ text }) => text().includes('leads in term'));
        if (allKnow && jobs().length > 0) resolve();
      };
      for (const ip of ips) runs.push(run([file, ip], look));
    });
    for (const { child } of runs) child.kill('SIGKILL');
    await Promise.all(runs.map(({ exit }) => exit));
    expect(new Set(jobs()).size).toBe(jobs().length);
  },
);

test.concurrent.each(snippets.filter(({ runs }) => runs === 'alone'))(
  'The snippet $name runs to its end',
  async (snippet) => {
    const { exit, text } = run(['--import', steady, await write(snippet)]);
    const exitCode = await exit;
    expect(exitCode, text()).toBe(0);
    expect(text()).not.toBe('');
  },
);

describe.each(DOCUMENTS)('$path', (document) => {
  test('every local link of it leads somewhere', () => {
    for (const { to, anchor } of linksOf(document)) {
      const target = readFileSync(join(ROOT, to), 'utf8');
      if (anchor !== '') expect(anchorsOf(target), to).toContain(anchor);
    }
  });

  test('every script and program that it names is there', () => {
    for (const [, script, path] of document.text.matchAll(
      /npm run (?:--silent )?(\w+)|npx tsx ([\w./-]+)/g,
    )) {
      if (script !== undefined) expect(scripts).toHaveProperty(script);
      else expect(existsSync(join(ROOT, path as string)), path).toBe(true);
    }
  });
});
