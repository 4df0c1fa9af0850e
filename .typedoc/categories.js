// A TypeDoc plugin that files each root export under the heading that precedes it in src/index.ts.
import { readFileSync } from 'node:fs';
import { Application, Comment, CommentTag, Converter } from 'typedoc';

export function load(app) {
  const categories = readCategories();
  app.on(Application.EVENT_BOOTSTRAP_END, () => {
    app.options.setValue('categoryOrder', [...app.options.getValue('categoryOrder'), ...categories.keys()]);
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    const root = project.children.find(({ name }) => name === 'raftbeat');
    for (const [category, names] of categories)
      for (const child of root.children.filter(({ name }) => names.has(name))) {
        child.comment ??= new Comment();
        child.comment.blockTags.push(new CommentTag('@category', [{ kind: 'text', text: category }]));
      }
  });
}

/** Returns the exported names under each heading. */
function readCategories() {
  const [, ...sections] = readFileSync(new URL('../src/index.ts', import.meta.url), 'utf8').split('// ---- ');
  const namesIn = (section) =>
    new Set(
      section
        .match(/(?<=\{)[^}]+/g)
        .join()
        .match(/\w+/g),
    );
  return new Map(sections.map((section) => [section.split('\n')[0], namesIn(section)]));
}
