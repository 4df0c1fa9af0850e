import { Module, type ModuleMetadata, type Type } from '@nestjs/common';
import { MemoryStore, RaftNode } from 'raftbeat';
import { RaftbeatModule } from 'raftbeat/nestjs';

class CountingNode extends RaftNode {
  starts = 0;

  override start(): Promise<void> {
    this.starts++;
    return super.start();
  }
}

/** Returns a root module whose elector is a single node without files or ports. */
export function inMemory({ imports = [], providers }: ModuleMetadata): { root: Type; node: CountingNode } {
  const node = new CountingNode({ ip: 'test', store: new MemoryStore(), registry: true });
  @Module({ imports: [RaftbeatModule.forRoot({ elector: () => node }), ...imports], providers })
  class AppModule {}
  return { root: AppModule, node };
}
