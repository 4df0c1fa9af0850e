import { transformSync } from 'esbuild';
import { expect, test } from 'vitest';
import { fragmentOf } from '../../docs/documents.js';
import { Workspace } from '../../docs/workspace.js';

const feeds = fragmentOf('src/docs/frameworks.md', 'class Feeds');
const PROGRAM = `
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { RaftNode } from 'raftbeat';
import { ELECTOR, type LeaderContext, LeaderInterval, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import type { Replica } from 'raftbeat/replicas';
import { controlSchedule } from 'raftbeat/schedule';

${feeds.replace('sync() {}', "sync() { console.log('synced'); }")}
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
