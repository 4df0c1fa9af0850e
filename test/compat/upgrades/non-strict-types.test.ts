// The type tests run under `strict`, but many NestJS projects do not.
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, test } from 'vitest';

const PROGRAM = `
import { RaftNode, type RaftNodeOptions } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
declare const write: (text: string) => void;
new RaftNode({ ip: 'a', logger: { log: (m) => write(m), warn: (m) => write(m), error: (m) => write(m) } });
new RaftNode({ ip: 'a', logger: { info() {}, warn: (f) => write(f.node), error: (f, m) => write(m) } });
fromEnv({ logger: { log: (m) => write(m), warn: (m) => write(m), error: (m) => write(m) } });
declare const derived: ConstructorParameters<typeof RaftNode>[0];
derived.logger?.warn({ node: 'a', event: 'warning' }, 'text');
export const options: RaftNodeOptions = derived;
`;

test.each([
  { strict: false },
  { strict: false, strictNullChecks: true },
  { strict: true, noImplicitAny: false },
])('inline loggers of both kinds compile with %j', (flags) => {
  const path = fileURLToPath(new URL('program.ts', import.meta.url));
  const options = { ...flags, types: [], module: ts.ModuleKind.NodeNext };
  const host = ts.createCompilerHost(options);
  host.readFile = (name) => (name.endsWith('/program.ts') ? PROGRAM : ts.sys.readFile(name));
  const program = ts.createProgram([path], options, host);
  const source = program.getSourceFile(path);
  expect(source?.text).toBe(PROGRAM);
  expect(ts.formatDiagnostics(program.getSemanticDiagnostics(source), host)).toBe('');
});
