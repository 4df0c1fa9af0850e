// A test's replacement for RaftbeatModule, which provides only a fake elector.
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ELECTOR, RaftbeatModule } from 'raftbeat/nestjs';

@Module({ imports: [], providers: [{ provide: ELECTOR, useValue: 'fake' }], exports: [ELECTOR] })
class StubModule extends RaftbeatModule {}

@Module({ imports: [StubModule] })
class AppModule {}

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(AppModule, { logger: ['error'] });
  console.log(app.get(ELECTOR));
  await app.close();
  console.log('closed');
}
void main();
