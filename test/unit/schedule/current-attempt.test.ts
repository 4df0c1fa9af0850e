// What operators see of the current attempt does not depend on its history entry.
import { once } from 'node:events';
import { cancelRun } from 'raftbeat/schedule';
import { describe, expect, test } from 'vitest';
import { describeList } from '../../../src/cli/schedules/format.ts';
import { operationsOf } from '../../../src/runtime/operations/operations.ts';
import { attemptsOf } from '../../../src/schedule/state/recent.ts';
import { encodeDocument, fallbackDocument } from '../../../src/schedule/state/record-document.ts';
import { INITIAL, type State } from '../../../src/schedule/state/state.ts';
import type { JobsReport } from '../../../src/wire/schedules.ts';
import { hang, iso, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, FAILOVER_MS, fault, type Instance, KINDS } from '../../support/schedules/service.ts';
import { singleNode, storedRun } from '../../support/schedules/stored-state.ts';

const reportOn = ({ raft }: Instance) =>
  operationsOf(raft)?.handle({ type: 'schedules' }, { name: 'a test', errors: true }) as Promise<JobsReport>;
const faultOn = async (instance: Instance) => (await reportOn(instance)).schedules[0]?.fault;

describe.each(KINDS)('on %s,', (kind) => {
  test('a follower without a history names the instance of a run, and shows its cancel', async () => {
    const service = await elected(kind);
    service.add({ history: 'none' }, ({ signal }, on) => once(signal, 'abort').then(() => on.work(4_000)));
    const [{ ip }, [follower]] = [service.leader, service.followers];
    const line = async (seconds: number) =>
      describeList(await service.runTo(seconds).then(() => reportOn(follower)));
    expect(await line(12)).toContain(`running on ${ip}`);
    await service.finish(cancelRun(follower.raft, 'report', new Date(wallMs(10))));
    expect(await line(14)).toContain(`canceling on ${ip}`);
    expect(await line(19)).toContain(`canceled on ${ip}`);
  });

  test("a follower's report shows a run that waits for a hung one when the leader's does", async () => {
    const service = (await elected(kind)).add({}, hang);
    const lateAt = 20 + (1.25 * FAILOVER_MS) / 1_000;
    await service.runTo(lateAt - 0.1);
    expect(await Promise.all(service.instances.map(faultOn))).toEqual([null, null, null]);
    await service.runTo(lateAt + 0.1);
    const { faults } = service.leader;
    expect(faults).toMatchObject(fault('retrying', `${iso(20)}; the previous run has not ended`));
    for (const follower of service.followers) expect(faults).toMatchObject([await faultOn(follower)]);
  });
});

test("a follower's report shows a requested run that waits, but no delay during a pause or an outage", async () => {
  const service = (await elected('replicas')).add({}, hang);
  const [follower] = service.followers;
  await service.runTo(12);
  await service.finish(follower.control.pause());
  await service.runTo(40);
  expect(await faultOn(follower)).toBeNull();
  const requested = await service.finish(follower.control.runNow());
  await service.runTo(50);
  expect((await faultOn(follower))?.message).toContain(`overdue with the run for ${requested.toISOString()}`);
  service.isRecordDown = true;
  await service.runTo(53);
  expect(await faultOn(follower)).toBeNull();
});

test('the command shows a canceled job that makes the next run late as canceling', async () => {
  const service = (await elected('replicas')).add({}, hang);
  const [follower] = service.followers;
  await service.runTo(12);
  await service.finish(cancelRun(follower.raft, 'report', new Date(wallMs(10))));
  await service.runTo(40);
  expect(describeList(await reportOn(follower))).toMatch(/^report +canceling /m);
  expect(describeList(await reportOn(service.leader))).toMatch(/^report +hung /m);
});

test('a plain success stores no notes', async () => {
  const { cluster, record } = singleNode();
  await cluster.runTo(11);
  expect(record.state.run?.result).toBe('succeeded');
  expect(record.state).not.toHaveProperty('notes');
});

const notes = { attemptId: 'other', instance: 'web-é' };
const failure = { ...storedRun(10, { result: 'failed', attempt: 0 }), instance: 'web-0' };

test.each<[string, Partial<State>, object[]]>([
  ['the notes of an earlier attempt', { notes: { ...notes, attemptId: 'earlier' } }, []],
  ['damaged notes', { notes: { ...notes, instance: 7 } }, []],
  [
    'a cancel but no notes',
    { canceled: 'other' },
    [{ instance: 'unknown', wasAborted: true, wasCanceled: true }],
  ],
  ['notes on an abort', { notes: { ...notes, wasAborted: true } }, [{ instance: 'web-é', wasAborted: true }]],
])('a success without its entry, and with %s, shows as %j', (_, change, attempts) => {
  expect(attemptsOf({ ...INITIAL, run: storedRun(10), ...change })).toMatchObject(attempts);
});

test('an aborted success without its entry does not complete the earlier attempts', () => {
  const state = { ...INITIAL, run: storedRun(10), notes: { ...notes, wasAborted: true }, recent: [failure] };
  expect(attemptsOf(state).map(({ isSuperseded }) => isSuperseded)).toEqual([undefined, undefined]);
});

describe('the notes and the ranges of a loss never make a write fail:', () => {
  const loss = { cause: 'failed', firstMs: 1, lastMs: 3, clearedFromMs: 3 };
  const bare = { ...INITIAL, run: storedRun(10, { result: 'running' }), loss };
  const detailed = { ...bare, loss: { ...loss, ranges: [] }, notes };
  const documentOf = (state: object, maxBytes?: number) =>
    encodeDocument(new Map([['report', state]]), maxBytes);

  test('they go after the history, if a record is full', () => {
    const { text } = documentOf(detailed);
    const within = (maxBytes: number) => documentOf({ ...detailed, recent: [failure] }, maxBytes).text;
    expect(within(Buffer.byteLength(text))).toBe(text);
    expect(within(Buffer.byteLength(text) - 1)).toBe(documentOf(bare).text);
  });

  test('they lose the characters that a record rejects', () => {
    const fallback = fallbackDocument(documentOf(detailed), new Error('invalid encoding'), '', false);
    expect(fallback?.text).toContain('"web-?"');
  });
});
