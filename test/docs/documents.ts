import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT: string = fileURLToPath(new URL('../../', import.meta.url));

/** A program in a document. */
export interface Snippet {
  readonly name: string;
  readonly code: string;
  /** `member`: runs once for each member. `none`: is compiled only, since it needs somebody's server, and says `ts no-run`. */
  readonly runs: 'alone' | 'member' | 'none';
}

/** A document whose programs and links are to hold. */
export interface Document {
  /** From the root of the package on. */
  readonly path: string;
  readonly text: string;
  readonly snippets: readonly Snippet[];
}

/** The README first, then all pages. */
export const DOCUMENTS: readonly Document[] = [
  'README.md',
  'examples/README.md',
  '.github/CONTRIBUTING.md',
  '.github/SECURITY.md',
  'test/README.md',
  'test/bench/README.md',
  '.typedoc/home.md',
  ...readdirSync(join(ROOT, 'src/docs')).map((page) => `src/docs/${page}`),
].map(readDocument);

function readDocument(path: string): Document {
  const text = readFileSync(join(ROOT, path), 'utf8');
  const slug = path.replace(/\.md$/, '').replaceAll('/', '-').toLowerCase();
  const found = [...text.matchAll(/^```ts( no-run| in-leader)?\n([\s\S]*?)^```/gm)];
  const [, , leader = ''] = found[0] ?? [];
  const snippets = found.map(([, mark, own = ''], at): Snippet => {
    // `ts in-leader` takes the place of the last line of the first program.
    const code = mark === ' in-leader' ? leader.replace(/.*\n$/, own) : own;
    const runs = mark === ' no-run' ? 'none' : code.includes('process.argv[2]') ? 'member' : 'alone';
    return { name: `${slug}-${at}`, code, runs };
  });
  return { path, text, snippets };
}

/** Where the local links of a document lead: a path from the root on, and a heading there. */
export function linksOf({
  path,
  text,
}: Document): readonly { readonly to: string; readonly anchor: string }[] {
  return [...text.matchAll(/\]\((?!https?:)([^)#]*)#?([^)]*)\)/g)].map(([, to = '', anchor = '']) => {
    return { to: to === '' ? path : join(dirname(path), to), anchor };
  });
}

/** The anchors that a document offers. */
export function anchorsOf(text: string): readonly string[] {
  return [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}
