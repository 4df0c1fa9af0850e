// raftbeat reads the private `_events` of eventemitter3. This program checks that access against the newest
// eventemitter3 release that npm installs.
import { MemoryStore, RaftNode } from 'raftbeat';

const raft = new RaftNode({ ip: 'alone', members: ['alone'], store: new MemoryStore() });
const calls = [];
raft.on('warning', () => calls.push('on'));
raft.once('warning', () => calls.push('once'));
raft.on(
  'stateChange',
  function () {
    calls.push(this.name);
  },
  { name: 'context' },
);
for (const name of ['warning', 'warning', 'stateChange']) raft.emit(name, { code: 'NO_LEADER', message: '' });
console.log(calls.join(' '));
