import { EventEmitter, once } from 'node:events';
import { NestFactory } from '@nestjs/core';
import { LeaderCron } from 'raftbeat/nestjs';
import { inMemory } from './in-memory.js';

const calls = new EventEmitter();

function Wrapped(_target: object, _key: string, { value }: PropertyDescriptor): PropertyDescriptor {
  return { value: () => console.log(`wrapped ${value()}`) };
}

class Reports {
  @Wrapped
  @LeaderCron('* * * * * *')
  above(): string {
    calls.emit('above');
    return 'above';
  }

  @LeaderCron('* * * * * *')
  @Wrapped
  below(): string {
    calls.emit('below');
    return 'below';
  }
}

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(inMemory({ providers: [Reports] }).root, {
    logger: false,
  });
  await Promise.all([once(calls, 'above'), once(calls, 'below')]);
  await app.close();
}
void main();
