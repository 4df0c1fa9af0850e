import { EventEmitter, once } from 'node:events';
import { Test, type TestingModule } from '@nestjs/testing';
import { MemoryStore, RaftNode } from 'raftbeat';
import { ELECTOR, LeaderCron, RaftbeatModule, type RaftbeatOptions } from 'raftbeat/nestjs';

class Reports extends EventEmitter {
  @LeaderCron('* * * * * *')
  send(): void {
    this.emit('sent', 'report');
  }
}

let app: TestingModule;
afterEach(() => app.close());

async function boot(options?: RaftbeatOptions): Promise<void> {
  app = await Test.createTestingModule({
    imports: [RaftbeatModule.forRoot(options)],
    providers: [Reports],
  }).compile();
  await app.init();
}

it('schedules nothing by default', async () => {
  await boot();
  expect(app.get<RaftNode>(ELECTOR).metrics().schedules).toBeUndefined();
});

it('runs jobs with enabled: true and a memory store', async () => {
  await boot({
    enabled: true,
    elector: () => new RaftNode({ ip: 'test', store: new MemoryStore(), registry: true }),
  });
  expect(await once(app.get(Reports), 'sent')).toEqual(['report']);
});
