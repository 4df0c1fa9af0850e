import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const HERE = new URL('.', import.meta.url);
const CASES = new URL('../../test/unit/scenarios/cases/', import.meta.url);
const STYLE = /<link rel="stylesheet" href="(.*?)">/g;

/** Writes the playground to `file` as a single self-contained page. */
export async function bundle(file: string): Promise<void> {
  const page = await read('playground.html');
  const styles = await Promise.all([...page.matchAll(STYLE)].map(([, path = '']) => read(path)));
  const script = await bundledScript();
  // Use replacer functions, because a replacement string would expand patterns such as `$&`.
  const whole = page
    .replaceAll(STYLE, () => `<style>\n${styles.shift()}</style>`)
    .replace('<script src="main.ts"></script>', () => `<script>\n${script}</script>`);
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, whole);
}

async function bundledScript(): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL('main.ts', HERE))],
    bundle: true,
    write: false,
    minify: true,
    platform: 'browser',
    format: 'iife',
    target: 'es2022',
    define: { SCENARIOS: JSON.stringify(await scenarios()) },
  });
  return outputFiles[0]?.text ?? '';
}

/** Returns the test suite's scenario files by name. */
async function scenarios(): Promise<Record<string, string>> {
  const names = (await readdir(CASES)).filter((name) => name.endsWith('.txt')).sort();
  const texts = names.map(async (name) => [name.replace('.txt', ''), await read(name, CASES)]);
  return Object.fromEntries(await Promise.all(texts));
}

function read(path: string, from = HERE): Promise<string> {
  return readFile(new URL(path, from), 'utf8');
}
