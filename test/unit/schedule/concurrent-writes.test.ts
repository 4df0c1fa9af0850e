import { controlSchedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { CallLimit } from '../../../src/runtime/call-limit.ts';
import { RecordStore } from '../../../src/schedule/state/record-store.ts';
import { INITIAL, type State } from '../../../src/schedule/state/state.ts';
import { inRegistry } from '../../../src/schedule/state/store.ts';
import { A, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { ScheduleCluster, START } from '../../support/schedules/schedule-cluster.ts';

forbidUnhandledRejections();

const KEY = 'raftbeat/schedules/report';
const writtenBy = (writeId: string): State => ({ ...INITIAL, writeId });

describe.each(['the registry', 'a record', 'a record that two processes share'])('in %s,', (place) => {
  /** Returns two handles on the state of one schedule. Both have read the same version. */
  async function twoWriters() {
    const cluster = new ScheduleCluster();
    const { node, host } = (await cluster.elect()).leader;
    const record = new MemoryRecord();
    const connect = () => new RecordStore(record, host, L, () => {}, A);
    const shared = connect();
    const open = () =>
      place === 'the registry'
        ? inRegistry(node, 'report', new CallLimit(9), node.internalScheduling.registry!)
        : (place === 'a record' ? shared : connect()).open('report');
    const [first, second] = [open(), open()];
    await cluster.finish(first.write(writtenBy('original')));
    await cluster.finish(Promise.all([first.read(), second.read()]));
    return { cluster, first, second };
  }

  test.each([
    ['write', writtenBy('second')],
    ['deletion', undefined],
  ])('a %s that is based on an outdated read is rejected', async (_, state) => {
    const { cluster, first, second } = await twoWriters();
    await cluster.finish(first.write(writtenBy('first')));
    await expect(cluster.finish(second.write(state))).rejects.toMatchObject({ code: 'CONFLICT' });
    expect(await cluster.finish(second.read())).toEqual(writtenBy('first'));
  });

  test('only the first of two simultaneous writes succeeds', async () => {
    const { cluster, first, second } = await twoWriters();
    const writes = [first.write(writtenBy('first')), second.write(writtenBy('second'))];
    expect(await cluster.finish(Promise.allSettled(writes))).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'CONFLICT' } },
    ]);
    expect(await cluster.finish(second.read())).toEqual(writtenBy('first'));
  });

  test('a stale write is rejected after the state is deleted and recreated', async () => {
    const { cluster, first, second } = await twoWriters();
    await cluster.finish(first.write(undefined));
    await cluster.finish(second.read().then(() => second.write(writtenBy('second'))));
    await expect(cluster.finish(first.write(writtenBy('first')))).rejects.toMatchObject({ code: 'CONFLICT' });
  });
});

describe.each(['the registry', 'a record'])('with the state in %s,', (place) => {
  /** Starts a schedule. `changeState` edits its stored state as another process would. */
  async function running() {
    const cluster = new ScheduleCluster();
    const node = cluster.node(A);
    const record = place === 'a record' ? new MemoryRecord() : undefined;
    void cluster.add({ record });
    await cluster.runTo(9.5);
    const changeState = async (change: Partial<State>): Promise<void> => {
      if (record === undefined)
        await node.publish(KEY, { ...(node.getDatum(KEY)?.value as State), ...change });
      else {
        const document = JSON.parse(record.value ?? '');
        Object.assign(document.schedules.report, change);
        record.value = JSON.stringify(document);
      }
    };
    return { cluster, node, record, changeState };
  }

  test('a leader that is marking a run as started does not overwrite a concurrent pause()', async () => {
    const { cluster, node, record, changeState } = await running();
    const pause = () => changeState({ pausedAtMs: START });
    if (record === undefined)
      vi.spyOn(node, 'publish').mockImplementationOnce((...args) =>
        pause().then(() => node.publish(...args)),
      );
    else
      vi.spyOn(record, 'swap').mockImplementationOnce((...args) => pause().then(() => record.swap(...args)));
    await cluster.runTo(12);
    expect([cluster.ticks(), cluster.errorCodes]).toEqual([[], []]);
    expect(node.metrics().schedules).toMatchObject([{ pausedAtMs: START }]);
  });

  test('runNow() does not overwrite a concurrent change to the state', async () => {
    const { cluster, node, record, changeState } = await running();
    const thenPause = async <T>(read: Promise<T>): Promise<T> => {
      const outdated = await read;
      await changeState({ pausedAtMs: START });
      return outdated;
    };
    if (record === undefined)
      vi.spyOn(node, 'readDatum').mockImplementationOnce((key) => thenPause(node.readDatum(key)));
    else vi.spyOn(record, 'read').mockImplementationOnce((options) => thenPause(record.read(options)));
    await cluster.finish(controlSchedule(node, 'report').runNow());
    await cluster.runTo(12);
    expect(cluster.ticks()).toEqual([9.5]);
    expect(node.metrics().schedules).toMatchObject([{ pausedAtMs: START }]);
  });
});

test('processes that write different schedules to one shared record do not conflict', async () => {
  const cluster = new ScheduleCluster();
  const record = new MemoryRecord();
  const open = (name: string) => new RecordStore(record, cluster.peer(A).host, L, () => {}, A).open(name);
  const [first, second] = [open('first'), open('second')];
  await cluster.finish(Promise.all([first.read(), second.read()]));
  for (const state of [writtenBy('earlier'), INITIAL])
    for (const store of [first, second]) await cluster.finish(store.write(state));
  expect(JSON.parse(record.value ?? '').schedules).toEqual({ first: INITIAL, second: INITIAL });
});

test('the leader does not miss a runNow() request that arrives during a read of the schedule state', async () => {
  const cluster = new ScheduleCluster();
  const node = cluster.node(A);
  void cluster.add();
  await cluster.runTo(1);
  const state = node.getDatum(KEY)?.value as State;
  vi.spyOn(node, 'readDatum').mockImplementationOnce(async (key) => {
    const outdated = await node.readDatum(key);
    await node.publish(KEY, { ...state, requestedRunAtMs: START });
    return outdated;
  });
  await cluster.finish(node.publish(KEY, { ...state, pausedAtMs: START }));
  await cluster.runTo(2);
  expect(cluster.ticks()).toEqual([0]);
});
