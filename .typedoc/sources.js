// A TypeDoc plugin that gives each linked source file a highlighted page. TypeDoc would otherwise copy the
// file, which a browser downloads or shows as plain text.
import { readFileSync } from 'node:fs';
import { extname, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Converter, DocumentReflection } from 'typedoc';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const LANGUAGES = {
  '': 'text',
  '.cjs': 'js',
  '.json': 'json',
  '.mjs': 'js',
  '.service': 'ini',
  '.sql': 'sql',
  '.ts': 'ts',
  '.yaml': 'yaml',
};
const FENCE = '````';

export function load(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    const linked = project.documents
      .flatMap(({ content }) => content)
      .filter(({ kind, target }) => kind === 'relative-link' && target !== undefined)
      .map(({ target }) => project.files.resolve(target, project))
      .filter((target) => typeof target === 'string' && extname(target) in LANGUAGES);
    for (const path of new Set(linked.toSorted())) addPage(project, path);
  });
}

function addPage(project, path) {
  const title = relative(ROOT, path).replaceAll(sep, '/');
  const isExample = title.startsWith('examples/');
  const parent = isExample ? project.documents.find(({ name }) => name === 'Examples') : project;
  const content = [
    { kind: 'text', text: `<h1 class="source-file">${title}</h1>\n\n` },
    {
      kind: 'code',
      text: `${FENCE}${LANGUAGES[extname(path)]}\n${readFileSync(path, 'utf8').trimEnd()}\n${FENCE}`,
    },
  ];
  const frontmatter = isExample ? {} : { category: 'Reference' };
  // The spaces let a long path wrap in the navigation.
  const name = title.replace(/^examples\//, '').replaceAll('/', ' / ');
  const page = new DocumentReflection(name, parent, content, frontmatter);
  parent.addChild(page);
  // Registering the path makes every link to the file lead to this page.
  project.registerReflection(page, undefined, path);
}
