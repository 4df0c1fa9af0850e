// A TypeDoc plugin that makes each heading of the manual a search result, which links to its section.
import { readFileSync } from 'node:fs';
import { DocumentReflection, KindRouter, Slugger } from 'typedoc';

/** Ranks a section above API members with similar names. */
const SECTION_BOOST = 20;
const CODE_BLOCK = /^ *```[\s\S]*?^ *```/gm;
const CODE_SPAN = /`.+?`/g;
const LINK = /\[(.+?)\]\(.+?\)/g;

export function load(app) {
  app.renderer.defineRouter('sections', SectionRouter);
}

/** TypeDoc indexes everything to which the router gives a URL. */
class SectionRouter extends KindRouter {
  buildPages(project) {
    const pages = super.buildPages(project);
    for (const page of project.documents) {
      const path = project.files.getReflectionPath(page);
      // The changelog repeats the same headings for each release.
      if (path.endsWith('.md') && !path.endsWith('CHANGELOG.md')) this.#addSections(page, path);
    }
    return pages;
  }

  #addSections(page, path) {
    const slugger = new Slugger(this.sluggerConfiguration);
    const prose = readFileSync(path, 'utf8').replace(CODE_BLOCK, '');
    for (const [, level, markdown] of prose.matchAll(/^(#+) (.+)/gm)) {
      const heading = markdown.replace(LINK, '$1');
      // TypeDoc leaves code spans out of an anchor.
      const anchor = slugger.slug(heading.replace(CODE_SPAN, ''));
      if (level === '#') continue;
      const section = new DocumentReflection(heading.replaceAll('`', ''), page, [], {});
      section.relevanceBoost = SECTION_BOOST;
      this.fullUrls.set(section, `${this.getFullUrl(page)}#${anchor}`);
    }
  }
}
