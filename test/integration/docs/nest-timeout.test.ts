import { transformSync } from 'esbuild';
import { expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';

const [options] = /\{ firstRun: .*?\}/.exec(readDocument('src/docs/frameworks.md').text) ?? [];
const PROGRAM = `
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { LeaderInterval, RaftbeatModule } from 'raftbeat/nestjs';

class Feeds {
  @LeaderInterval('sync', 6 * 3_600_000, ${options})
  sync() { console.log('synced'); }
}
@Module({ imports: [RaftbeatModule.forRoot()], providers: [Feeds] })
class App {}
await NestFactory.createApplicationContext(App);
`;
const compilerOptions = { experimentalDecorators: true };

test('the replacement for @Timeout type-checks, and gives an interval its first run', async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.ts', PROGRAM);
  const tsc = workspace.typeCheck({ ...compilerOptions, erasableSyntaxOnly: false });
  expect(await tsc.ends(), tsc.output).toBe(0);

  workspace.write(
    'main.mjs',
    transformSync(PROGRAM, { loader: 'ts', tsconfigRaw: { compilerOptions } }).code,
  );
  const run = workspace.run(['main.mjs']);
  await run.says(/synced/);
  expect(run.output).not.toMatch(/ERROR/);
});
