/**
 * A raftbeat node: `raftbeat.ts IP MEMBERS FOLDER [DIST]`. DIST selects a build to use instead of the source.
 */
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { endWithParent } from '../../support/parent.ts';

const [ip = '', members = '', folder = '', dist = ''] = process.argv.slice(2);
const load = (name: string, built: string) =>
  import(dist === '' ? name : pathToFileURL(resolve(dist, built)).href);
const { RaftNode } = (await load('raftbeat', 'index.js')) as typeof import('raftbeat');
const { FileStore } = (await load('raftbeat/file', 'stores/file.js')) as typeof import('raftbeat/file');
const { NacosDatumFiles, NacosTransport } = (await load(
  'raftbeat/nacos',
  'transports/nacos.js',
)) as typeof import('raftbeat/nacos');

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
