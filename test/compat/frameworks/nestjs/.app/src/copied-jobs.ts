import { Injectable } from '@nestjs/common';
// biome-ignore lint/style/useImportType: Nest injects by the emitted type of the parameter.
import { RaftNode } from 'raftbeat';
import { schedule } from 'raftbeat/schedule';

@Injectable()
export class Jobs {
  constructor(private readonly raft: RaftNode) {}

  onApplicationBootstrap(): void {
    void schedule(this.raft, { name: 'report', cron: '* * * * * *' }, () => console.log('report sent'));
  }
}
