// An editor shows only the comment of the overload that a call resolves to.
import { join } from 'node:path';
import { expect } from 'vitest';
import { slowTest } from '../support/sweeps.ts';
import { ROOT } from './documents.ts';

const CALLS = ['jobs', 'node', 'host'].flatMap((name) => [
  `${name}.stop()`,
  `${name}.stop({ crashed: true })`,
]);
const PROGRAM = `
declare const jobs: import('raftbeat/jobs').Jobs;
declare const node: import('raftbeat').RaftNode;
declare const host: import('raftbeat/host').RaftHost;
${CALLS.join('\n')}`;

slowTest('the hover of each stop() describes its waits and its option', async () => {
  const { default: ts } = await import('typescript');
  const file = join(ROOT, 'hover.ts').replaceAll('\\', '/');
  const read = (path: string): string | undefined => (path === file ? PROGRAM : ts.sys.readFile(path));
  const service = ts.createLanguageService({
    getCompilationSettings: () => ({ module: ts.ModuleKind.NodeNext, types: [] }),
    getScriptFileNames: () => [file],
    getScriptVersion: () => '1',
    getScriptSnapshot: (path) => ts.ScriptSnapshot.fromString(read(path) ?? ''),
    getCurrentDirectory: () => ROOT,
    getDefaultLibFileName: ts.getDefaultLibFilePath,
    fileExists: ts.sys.fileExists,
    readFile: read,
  });
  for (const call of CALLS) {
    const hover = service.getQuickInfoAtPosition(file, PROGRAM.indexOf(call) + call.indexOf('stop'));
    expect
      .soft(ts.displayPartsToString(hover?.documentation), call)
      .toMatch(/handoverMs.*runLeaseMs.*crashed/s);
  }
});
