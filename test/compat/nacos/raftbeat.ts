// A raftbeat node: `raftbeat.ts IP MEMBERS FOLDER`.
import { join } from 'node:path';
import { RaftNode } from '../../../src/index.ts';
import { FileStore } from '../../../src/stores/file/file.ts';
import { NacosDatumFiles, NacosTransport } from '../../../src/transports/nacos/nacos.ts';
import { endWithParent } from '../../support/parent.ts';

const [ip = '', members = '', folder = ''] = process.argv.slice(2);

const raft = new RaftNode({
  ip,
  members: members.split(','),
  rules: 'nacos',
  leaderTimeoutMs: 1_500,
  randomMs: 500,
  heartbeatMs: 500,
  transport: new NacosTransport({ unauthenticated: true }),
  store: new FileStore(join(folder, 'state')),
  nacosDatums: new NacosDatumFiles(join(folder, 'datums')),
});
raft.on('warning', (warning) => process.send?.({ warning }));
process.on('message', ({ key, value }: { key: string; value: Record<string, unknown> }) => {
  raft.nacos.publish(key, value).then(
    () => process.send?.('published'),
    (error) => process.send?.(String(error)),
  );
});
endWithParent();
await raft.start();
process.send?.('ready');
