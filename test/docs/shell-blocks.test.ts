// At its prompt, zsh treats `#` as an ordinary word, and so does cmd.exe.
import { expect, test } from 'vitest';
import { DOCUMENTS, readDocument } from './documents.ts';

const SHELL_BLOCK = /^ *```(?:sh|bash|zsh|shell|console)\n([\s\S]*?)^ *```/gm;
/** On these pages, comment lines name the server to use. Their shared setup enables comments in zsh. */
const RUNBOOKS = ['src/docs/operations.md', 'src/docs/recovery.md'];

const blocksOf = (text: string): string[] => [...text.matchAll(SHELL_BLOCK)].map(([, block = '']) => block);

test('no shell block has a comment that zsh would run', () => {
  const commented = DOCUMENTS.flatMap(({ path, text }) =>
    blocksOf(text)
      .flatMap((block) => block.split('\n'))
      .filter((line) => (RUNBOOKS.includes(path) ? /\s#/ : /(^|\s)#/).test(line))
      .map((line) => `${path}: ${line}`),
  );
  expect(commented).toEqual([]);
});

test("the runbook's setup enables comments in zsh", () => {
  expect(blocksOf(readDocument('src/docs/recovery.md').text)[0]).toContain('setopt interactive_comments');
});

test('the quick start sets the same variables in PowerShell', () => {
  const { text } = readDocument('src/docs/start.md');
  for (const name of ['RAFTBEAT_MEMBERS', 'RAFTBEAT_ADDRESS', 'NODE_ENV']) {
    const value = new RegExp(`${name}=(\\S+)`).exec(blocksOf(text).join(''))?.[1];
    expect(text).toContain(`$env:${name}='${value}'`);
  }
});
