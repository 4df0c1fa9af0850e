// A mistyped id can be an ordinary word, such as part of a comment. Without quotes, it reads as part of the message.
import { MemoryNetwork, MemoryStore, RaftNode } from 'raftbeat';
import { expect, test } from 'vitest';
import { readSettings } from '../../../src/env/settings.ts';

test.each([
  ['RAFTBEAT_MEMBERS lists "is" twice', { RAFTBEAT_MEMBERS: 'a:1,b:1 # a is old, b is new' }],
  ['lists "[fd00::1]:7001" twice', { RAFTBEAT_MEMBERS: '[fd00::1]:7001,[fd00::1]:7001' }],
  ['lists "Billing.:7001" twice', { RAFTBEAT_MEMBERS: 'billing:7001,Billing.:7001,mail:7001' }],
  [
    'expected host:port, such as billing-0:7001, got "[fd00::2]"',
    { RAFTBEAT_MEMBERS: '[fd00::1]:7001,[fd00::2]', RAFTBEAT_ADDRESS: '[fd00::1]:7001' },
  ],
  ['such as billing-0:7001, got "or"', { RAFTBEAT_MEMBERS: 'a:1 or b:1', RAFTBEAT_ADDRESS: 'c' }],
  ['set RAFTBEAT_ADDRESS to one of "a:1", "b:1"', { RAFTBEAT_MEMBERS: 'a:1,b:1', RAFTBEAT_ADDRESS: 'c' }],
  [
    'lists only "a:1", "a:2" on this host',
    { RAFTBEAT_MEMBERS: 'a:1,a:2', HOSTNAME: 'a', NODE_APP_INSTANCE: '2' },
  ],
])('fromEnv quotes the members in its error: %s', (message, env) => {
  expect(() => readSettings(env, {})).toThrow(message);
});

test('a node that is missing from its member list quotes its id', () => {
  expect(() => new RaftNode({ ip: 'it', members: ['a'] })).toThrow('includes this node ("it")');
});

test.each<[string, (raft: RaftNode) => Promise<unknown>]>([
  ['"a" is already a member', (raft) => raft.addPeer('a')],
  ['"a" is already a voter', (raft) => raft.promote('a')],
  ['"it" is not a member', (raft) => raft.removePeer('it')],
  ['cannot remove "a": it is the last voter', (raft) => raft.removePeer('a')],
  ['"it" is not another voter', (raft) => raft.resign('it')],
])('a rejected admin command quotes its target: %s', async (message, command) => {
  const transport = new MemoryNetwork().transport();
  await using raft = new RaftNode({
    ip: 'a',
    members: ['a'],
    store: new MemoryStore(),
    transport,
    registry: true,
  });
  await raft.elect();
  await expect(command(raft)).rejects.toThrow(message);
});
