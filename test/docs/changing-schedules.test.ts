// Runs the recipe for a schedule per user on three nodes, on virtual time.
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { expect, test, vi } from 'vitest';
import { delay, ScheduleCluster } from '../support/schedules/schedule-cluster.ts';
import { ScheduleRecord } from '../support/schedules/stored-state.ts';
import { slowTest } from '../support/sweeps.ts';
import { readDocument } from './documents.ts';
import { Workspace } from './workspace.ts';

const code = readDocument('examples/recipes/schedule-per-user.mjs').text;
const functions = code.slice(code.indexOf('const active'), code.indexOf('apply(new Map'));
const load = new Function('{ raft, schedule, controlSchedule, console }', `${functions} return apply;`);

slowTest('the whole program type-checks, runs its job and shuts down', async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.mjs', code);
  const tsc = workspace.typeCheck({ checkJs: true, noImplicitAny: false });
  expect(await tsc.ends(), tsc.output).toBe(0);
  const run = workspace.run(['main.mjs'], { NODE_ENV: 'development' });
  await run.says(/report for alice/);
  run.signal('SIGTERM');
  expect([0, null], run.output).toContain(await run.ends());
  expect(run.stderr).not.toContain('Error');
});

test('a paused schedule does not run when the followers remove it before the leader', async () => {
  const cluster = new ScheduleCluster(['a', 'b', 'c']);
  const console = { log: vi.fn(), error: vi.fn() };
  await cluster.runTo(5);
  const instances = cluster.peers.map(({ node: raft }) => ({
    raft,
    apply: load({ raft, schedule, controlSchedule, console }),
  }));
  for (const { apply } of instances) apply(new Map([['alice', '@every 10s']]));
  await cluster.runTo(15);
  await cluster.finish(controlSchedule(cluster.leader.node, 'alice').pause());
  await cluster.runTo(25);
  for (const { raft, apply } of instances) if (!raft.isLeader()) apply(new Map());
  await cluster.runTo(35);
  for (const { apply } of instances) apply(new Map());
  await cluster.runTo(45);
  expect(console.log).toHaveBeenCalledOnce();
  expect(console.error).not.toHaveBeenCalled();
  expect(cluster.leader.node.getDatum('raftbeat/schedules/alice')).toBeNull();
});

test('a leased run finishes, although its schedule is changed and then removed', async () => {
  const cluster = new ScheduleCluster();
  const record = new ScheduleRecord();
  await cluster.runTo(5);
  const leased = (_raft: unknown, options: object) =>
    cluster.add({ ...options, record, runLeaseMs: 10_000 }, (_, peer) => delay(peer, 20_000));
  const apply = load({ raft: cluster.leader.node, schedule: leased, controlSchedule, console });
  apply(new Map([['alice', '@every 10s']]));
  await cluster.runTo(11);
  apply(new Map([['alice', '@daily']]));
  await cluster.runTo(12);
  apply(new Map());
  await cluster.runTo(29);
  expect(cluster.attempts.map(({ signal }) => signal.aborted)).toEqual([false]);
  await cluster.runTo(35);
  expect(record.value).not.toContain('alice');
});

test('an aborted schedule checks its expression, and stores and runs nothing', async () => {
  const cluster = new ScheduleCluster();
  await cluster.runTo(5);
  const check = (cron: string) => cluster.add({ name: 'check', cron, signal: AbortSignal.abort() });
  await expect(check('61 * * * *')).rejects.toMatchObject({ code: 'BAD_OPTION' });
  await Promise.all([check('@every 1s'), check('* * * * * *')]);
  await cluster.runTo(10);
  expect(cluster.attempts).toEqual([]);
  expect(cluster.leader.node.getDatum('raftbeat/schedules/check')).toBeNull();
});
