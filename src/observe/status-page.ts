import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

let page: string | undefined;

/**
 * Returns the status page's HTML, with its script and style inline. The build replaces this module with the
 * result, so the package neither reads files nor needs esbuild.
 */
export function statusPage(): string {
  page ??= readFileSync(pathOf('page.html'), 'utf8')
    .replace('<style></style>', () => `<style>${bundle('style.css')}</style>`)
    .replace('<script></script>', () => `<script>${bundle('main.ts')}</script>`);
  return page;
}

function bundle(entry: string): string {
  const { buildSync }: typeof import('esbuild') = createRequire(import.meta.url)('esbuild');
  const options = { bundle: true, minify: true, target: 'es2022', write: false } as const;
  return buildSync({ ...options, entryPoints: [pathOf(entry)] }).outputFiles[0]?.text ?? '';
}

function pathOf(file: string): string {
  return fileURLToPath(new URL(`page/${file}`, import.meta.url));
}
