import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT: string = fileURLToPath(new URL('../../', import.meta.url));

/**
 * The word after a code fence's language says how to run the program:
 *
 * - `script` (the default) and `commonjs`: it prints something and exits.
 * - `service`: it runs until SIGTERM, and prints "job" or "report" once its job runs.
 * - `postgres`, `mysql` and `mongodb`: a service that needs `DATABASE_URL`. On PostgreSQL, the page's
 *   `sql setup` block runs first, and a recipe without a pool gets the setup of postgres.md.
 * - `pod`: a service that needs a Kubernetes service account.
 * - `tls`: a service that needs certificate files, which `certificates.test.ts` renews.
 * - `cluster`: a service that is started three times, with the variables that its page gives.
 * - `express`: a node with its own transport, which `express-transport.test.ts` runs under faults.
 * - `broker`: a node on NATS or Redis, which `integration/brokers/guide.test.ts` runs under faults.
 * - `vitest`: a test file.
 */
const KINDS = [
  'script',
  'commonjs',
  'service',
  'postgres',
  'mysql',
  'mongodb',
  'pod',
  'tls',
  'cluster',
  'express',
  'broker',
  'vitest',
] as const;

/** A program in a document. */
export interface Snippet {
  readonly name: string;
  readonly code: string;
  readonly language: 'js' | 'ts';
  readonly kind: (typeof KINDS)[number];
  /** The text of the whole document. */
  readonly page: string;
}

export interface Document {
  /** The path from the repository root. */
  readonly path: string;
  readonly text: string;
  readonly snippets: readonly Snippet[];
}

export const DOCUMENTS: readonly Document[] = [
  'README.md',
  'CHANGELOG.md',
  'examples/README.md',
  '.github/CONTRIBUTING.md',
  '.github/SECURITY.md',
  'src/replicas/README.md',
  'src/schedule/README.md',
  'src/workarounds/README.md',
  'test/README.md',
  'test/bench/README.md',
  '.typedoc/home.md',
  ...readdirSync(join(ROOT, 'src/docs')).map((page) => `src/docs/${page}`),
]
  .filter((path) => path.endsWith('.md'))
  .map(readDocument);

export const SNIPPETS: readonly Snippet[] = DOCUMENTS.flatMap(({ snippets }) => snippets);

export function snippetsOfKind(...kinds: readonly Snippet['kind'][]): readonly Snippet[] {
  return SNIPPETS.filter(({ kind }) => kinds.includes(kind));
}

/** Returns the variables of the first `export` line in a page. */
export function exportedBy(page: string): NodeJS.ProcessEnv {
  const [, line = ''] = /^export (\w+=.*)/m.exec(page) ?? [];
  return Object.fromEntries([...line.matchAll(/(\w+)=(\S+)/g)].map(([, name, value]) => [name, value]));
}

/**
 * Returns the environment in which a reader runs a program, in place of the test runner's `NODE_ENV=test`.
 * A node that reads its settings from the environment, or has a store in its working directory, gets the `NODE_ENV`
 * of "Getting started". Every other program must start without that variable.
 */
export function environmentOf({ code }: Snippet): NodeJS.ProcessEnv {
  const needsSettings = /\bfromEnv\(|RAFTBEAT_SECRET|\bsecretsFromEnv\(|Store\('\.\//.test(code);
  const { NODE_ENV } = exportedBy(readDocument('src/docs/start.md').text);
  return { NODE_ENV: needsSettings ? NODE_ENV : undefined };
}

export function readDocument(path: string): Document {
  const text = readFileSync(join(ROOT, path), 'utf8');
  const slug = path.replace(/\.md$/, '').replaceAll('/', '-').toLowerCase();
  const fences = [...text.matchAll(/^```(js|ts)(?: (.+))?\n([\s\S]*?)^```/gm)];
  const snippets = fences.map(([, language, tag = 'script', shown = ''], index): Snippet => {
    const kind = KINDS.find((known) => known === tag);
    if (kind === undefined) throw new Error(`${path}: unknown code fence tag "${tag}"`);
    const code = kind === 'postgres' ? withPostgresSetup(shown) : shown;
    return { name: `${slug}-${index}`, code, language: language as Snippet['language'], kind, page: text };
  });
  return { path, text, snippets };
}

/** Completes a recipe as its reader would, with the imports, `pool` and `jobs` of the program in postgres.md. */
function withPostgresSetup(recipe: string): string {
  if (recipe.includes('new pg.Pool')) return recipe;
  const page = readFileSync(join(ROOT, 'src/docs/postgres.md'), 'utf8');
  const [, pool, jobs] = /^```js postgres\n([\s\S]*?)^(const jobs = .*\n)/m.exec(page)!;
  const startsReplica = /\b(startJobs|Replica)\(/.test(recipe);
  return `${pool}${startsReplica ? '' : jobs}${recipe}`;
}

/** Returns a function that finds the page's program that contains `text`, and optionally replaces that text. */
export function recipesOf(path: string): (text: string, replacement?: string) => Snippet {
  const { snippets } = readDocument(path);
  return (text, replacement = text) => {
    const snippet = snippets.find(({ code }) => code.includes(text));
    if (snippet === undefined) throw new Error(`no program in ${path} contains ${text}`);
    return { ...snippet, code: snippet.code.replace(text, replacement) };
  };
}

/** Returns the SQL that prepares the database for a page's programs. */
export function setupOf({ page }: Snippet): string {
  return /^```sql setup\n([\s\S]*?)^```/m.exec(page)?.[1] ?? '';
}

/** Returns the `typescript` or `javascript` block of a page that contains `text`. Such a block is not a whole program. */
export function fragmentOf(path: string, text: string): string {
  const blocks = [...readDocument(path).text.matchAll(/^```(?:type|java)script\n([\s\S]*?)^```/gm)];
  const code = blocks.map(([, block = '']) => block).find((block) => block.includes(text));
  if (code === undefined) throw new Error(`no block in ${path} contains ${text}`);
  return code;
}

/** Returns a document's local links and images, with paths relative to the repository root. */
export function linksOf({
  path,
  text,
}: Document): readonly { readonly to: string; readonly anchor: string }[] {
  const prose = text.replaceAll(/^```[\s\S]*?^```/gm, '');
  return [...prose.matchAll(/\]\((?!https?:)([^)#]*)#?([^)]*)\)/g)].map(([, to = '', anchor = '']) => {
    return { to: to === '' ? path : join(dirname(path), to), anchor };
  });
}

/**
 * Returns the anchors that work both on GitHub and on the documentation site. A heading with a code span has
 * none, because TypeDoc drops the span from its anchor and GitHub does not.
 */
export function anchorsOf(text: string): readonly string[] {
  return [...text.matchAll(/^#+ ([^`\n]*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}
