import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { inMemory } from './in-memory.js';
import { Reports } from './reports.js';

const hook = new EventEmitter();

class Slow {
  async onApplicationBootstrap(): Promise<void> {
    hook.emit('entered');
    await once(hook, 'released');
  }
}

async function main(): Promise<void> {
  const { root, node } = inMemory({ providers: [Slow, Reports] });
  const app = await NestFactory.create(root, { logger: false });
  const entered = once(hook, 'entered');
  const initialized = app.init();
  await entered;
  const closed = app.close();
  await nextTurn();
  hook.emit('released');
  await Promise.all([initialized, closed]);
  console.log(`closed after ${node.starts} starts`);
}
void main();
