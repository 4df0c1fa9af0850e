/**
 * The program that `raftbeat@.service` runs. Node ids are plain names, and `peers.json` maps them to
 * addresses, so a machine can move or be replaced without restarting the others. Set `REGISTRY=true` to
 * enable the replicated key-value store.
 */
import { byFile, Discovery } from 'raftbeat/discovery';
import { fromEnv } from 'raftbeat/env';
import { FileStore } from 'raftbeat/file';

const { PEERS = 'peers.json', STORE = '', HOST = '::', REGISTRY } = process.env;
if (STORE === '') throw new Error('STORE must be an absolute path, such as /var/lib/billing/raft');

const { address } = new Discovery({ find: byFile(PEERS), refreshMs: 1_000 });
const raft = fromEnv({
  http: { address, bind: { host: HOST, port: 7001 } },
  store: new FileStore(STORE),
  registry: REGISTRY === 'true',
});
await raft.start();

await raft.whileLeader(({ fencingToken }) => console.log(`running the job with token ${fencingToken}`));
