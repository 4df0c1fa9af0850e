// A script that no check starts can break unseen, as when the library begins to refuse its options.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

const NPM_SCRIPT = /\bnpm (?:run (?:--silent )?([a-z][\w:-]*)|(test|start)\b)/g;
const SCRIPT_FILE = /\b(?:node|bash|sh) (?:--\S+ )*(?:\.\/)?([\w./-]+\.(?:[cm]?[jt]s|sh))\b/g;

/** Returns the names of the npm scripts, and the paths of the files, that the commands in `text` start. */
function scriptsIn(text: string): readonly string[] {
  const matches = [...text.matchAll(NPM_SCRIPT), ...text.matchAll(SCRIPT_FILE)];
  return [...new Set(matches.map(([, name, shorthand]) => name ?? shorthand ?? ''))];
}

const withoutComments = (text: string): string => text.replace(/^\s*(?:#|\/\/|\/?\*).*$/gm, '');

/** `workflows.test.ts` checks that the first two run the parts of the third. */
const STARTERS = ['.ci/run', '.github/workflows/nightly.yml', 'test/verify.ts'];
const started = STARTERS.flatMap((path) => scriptsIn(withoutComments(read(path))));

test.each(scriptsIn(read('test/README.md')))('.ci/run or the nightly workflow starts %s', (script) => {
  expect(started, "add it to verify's `scripts` part, or to the nightly `scripts` job").toContain(script);
});

test.each([
  ['Run `npm run new-check -- --fast`, then `npm test`.', ['new-check', 'test']],
  ['SEEDS=1 npm run --silent sim', ['sim']],
  ['node test/new/run.ts [--minutes N]', ['test/new/run.ts']],
  ['node --expose-gc ./test/new.mjs', ['test/new.mjs']],
  ['# npm run sim\n  // npm run model', []],
])('the text %j starts %j', (text, scripts) => {
  expect(scriptsIn(withoutComments(text))).toEqual(scripts);
});
