import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { L } from '../../support/constants.ts';
import { World } from '../../support/virtual/time.ts';

describe.each([
  ['a node', (options: object) => new RaftNode({ ip: 'a', ...options })],
  ['a group', (options: object) => new RaftHost({ ip: 'a', ...options })],
  ['a replica', (options: object) => new Replica({ record: new MemoryRecord(), ...options })],
])('%s', (_, create) => {
  async function start() {
    const world = new World();
    const [warnings, infos]: [string[], string[]] = [[], []];
    const warn = ({ code }: { code: string }, message: string) => warnings.push(`${code} ${message}`);
    const logger = { info: (_fields: object, message: string) => infos.push(message), warn, error: warn };
    const service = create({ clock: world.host(), leaderTimeoutMs: L, logger });
    const raft = service instanceof RaftHost ? service.group('jobs') : service;
    const lead = () =>
      world.settle(
        service.start().then(() => raft.elect()),
        10 * L,
      );
    await lead();
    const restart = async () => {
      await world.advance(L);
      await world.settle(service.stop(), 10 * L);
      await lead();
    };
    const record = new MemoryRecord();
    const addSchedule = () => void schedule(raft, { name: 'report', cron: '0 3 * * *', record }, () => {});
    return { world, service, raft, warnings, infos, restart, addSchedule };
  }

  test('that leads after a restart warns once about the jobs that it has lost, and does not run them', async () => {
    const { world, raft, warnings, restart, addSchedule } = await start();
    const job = vi.fn();
    addSchedule();
    for (const name of ['a', 'b', 'c', 'd']) void raft.whileLeader(job, { name });
    await restart();
    void raft.whileLeader(() => {}, { name: 'a' });
    await world.advance(10 * L);
    expect(job).toHaveBeenCalledTimes(4);
    expect(warnings).toEqual([
      expect.stringMatching(
        /^JOB_NOT_RUNNING .*schedule ".*report", .*"b", .*"c" and 1 more.*again after start/,
      ),
    ]);
  });

  test('names up to three lost jobs in full', async () => {
    const { world, raft, warnings, restart } = await start();
    for (const name of ['a', 'b', 'c']) void raft.whileLeader(() => {}, { name });
    await restart();
    await world.advance(3 * L);
    expect(warnings).toEqual([expect.stringContaining('job "c". stop() ends')]);
  });

  test('does not warn about jobs that were canceled, or are registered again soon after the election', async () => {
    const { world, raft, warnings, restart, addSchedule } = await start();
    const cancel = new AbortController();
    const register = () => [addSchedule(), raft.whileLeader(() => {})];
    register();
    void raft.whileLeader(() => {}, { name: 'temporary', signal: cancel.signal });
    await restart();
    await world.advance(L / 2);
    register();
    cancel.abort();
    await world.advance(10 * L);
    expect(warnings).toEqual([]);
  });

  test.each([
    [true, /because it is shutting down after an uncaught error$/],
    [false, /because it is shutting down$/],
  ])('logs why it stopped leading (crashed: %s)', async (crashed, reason) => {
    const { world, service, infos } = await start();
    await world.settle(service.stop({ crashed }), 10 * L);
    expect(infos.at(-1)).toMatch(reason);
  });
});
