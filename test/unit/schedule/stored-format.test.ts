// These samples are the state in its earliest format. Every release must be able to resume from
// them, so add samples but never edit them.
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { A } from '../../support/constants.ts';
import { ScheduleCluster, START } from '../../support/schedules/schedule-cluster.ts';

const FORMAT_1 = {
  key: 'raftbeat/schedules/report',
  record: (state: string) => `{"version":1,"schedules":{"report":${state}}}`,
  state: (run: string) =>
    `{"version":1,"writeId":"w","cursorMs":1699999980000,"definitions":[{"id":"*/10 * * * * * Europe/Berlin","firstSeenAtMs":1699999000000,"replacedAtMs":null},{"id":"@daily UTC","firstSeenAtMs":1690000000000,"replacedAtMs":1699999000000}],"run":${run},"lastSuccessAtMs":1699999970100}`,
  run: (outcome: string) =>
    `{"attemptId":"a","scheduledAtMs":1699999980000,"attempt":1,"startedAtMs":1699999980005,${outcome}}`,
};

test.each([
  ['null', false],
  [FORMAT_1.run('"result":"succeeded","finishedAtMs":1699999980100,"retryAtMs":null'), false],
  [FORMAT_1.run('"result":"timedOut","finishedAtMs":1699999980100,"retryAtMs":null'), false],
  [FORMAT_1.run('"result":"failed","finishedAtMs":1699999980100,"retryAtMs":1699999981100'), true],
  [FORMAT_1.run('"result":"interrupted","finishedAtMs":1699999980100,"retryAtMs":1699999981100'), true],
  [FORMAT_1.run('"result":"pending","finishedAtMs":null,"retryAtMs":1699999980005'), true],
  [FORMAT_1.run('"result":"running","finishedAtMs":null,"retryAtMs":null'), true],
])('a schedule resumes from a state stored in format 1 (last run: %s)', async (run, isRetried) => {
  for (const record of [undefined, new MemoryRecord()]) {
    const cluster = new ScheduleCluster();
    const node = cluster.node(A);
    await cluster.runTo(2);
    if (record) record.value = FORMAT_1.record(FORMAT_1.state(run));
    else await cluster.finish(node.publish(FORMAT_1.key, JSON.parse(FORMAT_1.state(run))));
    const lastSuccesses: unknown[] = [];
    void cluster.add({ record, timeZone: 'Europe/Berlin', catchUp: 9, runLeaseMs: 0 }, () =>
      lastSuccesses.push(node.metrics().schedules?.[0]?.lastSuccessAtMs),
    );
    await cluster.runTo(5);
    expect(cluster.ticks()).toEqual(isRetried ? [-20, -10, 0] : [-10, 0]);
    expect(cluster.attempts[0]?.attempt).toBe(isRetried ? 2 : 1);
    expect(lastSuccesses[0]).toBe(START - 29_900);
    expect(cluster.errorCodes).toEqual([]);
  }
});
