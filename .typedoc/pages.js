// A TypeDoc plugin that takes the manual's pages, titles and categories from the table in the README.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Application, Converter, IndexEvent } from 'typedoc';

const README = fileURLToPath(new URL('../README.md', import.meta.url));
const CHANGELOG = fileURLToPath(new URL('../CHANGELOG.md', import.meta.url));
/**
 * A search boost for the guides. Without it, TypeDoc ranks API members with similar names, such as
 * `heartbeatMs`, far above the guides.
 */
const PAGE_BOOST = 70;

export function load(app) {
  const pages = readPages();
  const paths = pages.map(({ path }) => path);
  app.on(Application.EVENT_BOOTSTRAP_END, () => {
    app.options.setValue('projectDocuments', paths);
    app.options.setValue('categoryOrder', [...new Set(pages.map(({ group }) => group))]);
    // Comments name pages, and `linkify` would read "protocol.md" as a host name.
    app.options.setValue('markdownItOptions', { html: true, linkify: false });
  });
  app.converter.on(Converter.EVENT_CREATE_DOCUMENT, (_context, page) => {
    const { name, group, path } = pages[paths.indexOf(app.files.getReflectionPath(page))];
    page.name = name;
    page.frontmatter.category = group;
    // Notes on past releases should not outrank the guides.
    if (path !== CHANGELOG) page.relevanceBoost = PAGE_BOOST;
  });
  // A page with a section on a topic should rank above pages that only mention it.
  app.renderer.on(IndexEvent.PREPARE_INDEX, ({ searchResults, searchFields, searchFieldWeights }) => {
    searchFieldWeights.headings = searchFieldWeights.name;
    for (const [index, page] of searchResults.entries()) {
      if (!page.isDocument()) continue;
      const text = page.content.map((part) => part.text).join('');
      searchFields[index].headings = text.match(/(?<=^## ).*/gm)?.join(' ') ?? '';
    }
  });
}

/** The README itself comes first, and the changelog last. */
function readPages() {
  const [, table] = readFileSync(README, 'utf8').split('\n## Documentation\n');
  const pages = [...table.matchAll(/^\| (.+) \| (.+) \|$/gm)].flatMap(([, group, links]) =>
    [...links.matchAll(/\[(.+?)\]\((.+?)\)/g)].map(([, name, path]) => ({
      name: capitalized(name),
      group: capitalized(group),
      path: fileURLToPath(new URL(`../${path}`, import.meta.url)),
    })),
  );
  return [
    { ...pages[0], name: 'Introduction', path: README },
    ...pages,
    { name: 'Changelog', group: 'Reference', path: CHANGELOG },
  ];
}

function capitalized(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
