import { format } from 'node:util';
import createDebug from 'debug';
import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { inMemory, Replica } from 'raftbeat/replicas';
import { expect, onTestFinished, test, vi } from 'vitest';
import { World } from '../../support/virtual/time.js';

test.each(['node', 'group', 'replica'] as const)(
  "DEBUG logs each change of a %s's leader once",
  async (kind) => {
    const lines: string[] = [];
    const log = vi.spyOn(createDebug, 'log').mockImplementation((...args) => lines.push(format(...args)));
    const enabled = createDebug.disable();
    createDebug.enable('raftbeat*');
    onTestFinished(() => {
      createDebug.enable(enabled);
      log.mockRestore();
    });
    const world = new World();
    const clock = world.host();
    const raft = {
      node: () => new RaftNode({ ip: 'a', clock }),
      group: () => new RaftHost({ ip: 'a', clock }),
      replica: () => new Replica({ label: 'a', record: inMemory(), clock }),
    }[kind]();
    await world.settle(raft.start(), 10_000);
    const { term } = await world.settle(
      (raft instanceof RaftHost ? raft.group('eu') : raft).waitForLeader(),
      20_000,
    );
    await world.settle(raft.stop(), 10_000);

    const role = `the leader${kind === 'group' ? ' of group eu' : ''} in term ${term}`;
    expect(lines.filter((line) => /(now|no longer) the leader/.test(line))).toEqual([
      expect.stringContaining(`a: a is now ${role}`),
      expect.stringContaining(`a: a is no longer ${role}, because it is shutting down`),
    ]);
  },
);
