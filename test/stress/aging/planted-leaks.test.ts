import { once } from 'node:events';
import type { RaftNode } from 'raftbeat';
import { expect, test } from 'vitest';
import { DAY } from '../../support/schedules/schedule-cluster.ts';
import type { Instance, Service } from '../../support/schedules/service.ts';
import { exceededLimits, type Figures, formatAging } from './figures.ts';
import { ageByLeaderChanges } from './scenarios.ts';

/** Too few for a deploy, which would replace an instance and remove its defect. */
const CHANGES = 24;

/** Returns a defect that strikes whenever an instance becomes the leader. */
const inEachTerm =
  (defect: (instance: Instance, signal: AbortSignal) => unknown) =>
  ({ instances }: Service): void => {
    for (const instance of instances)
      void instance.raft.whileLeader(({ signal }) => defect(instance, signal));
  };

const DEFECTS: Readonly<Record<keyof Figures, (service: Service) => void>> = {
  heapBytes(service) {
    const retained: unknown[] = [];
    inEachTerm(() => retained.push(new Array(50_000).fill(0)))(service);
  },
  objects(service) {
    const retained: unknown[] = [];
    inEachTerm(() => retained.push(Array.from({ length: 100 }, () => ({}))))(service);
  },
  timers: inEachTerm(({ clock }) => clock.setTimer(() => {}, DAY)),
  listeners: inEachTerm(({ raft }) => (raft as RaftNode).on('warning', () => {})),
  storedBytes: inEachTerm(({ raft }) => (raft as RaftNode).publish(`term/${raft.term}`, 'never removed')),
  handover: inEachTerm(async (instance, signal) => {
    await once(signal, 'abort');
    await instance.work(4 * instance.raft.term);
  }),
  failover({ network, leader }) {
    network.treatType('vote', () => ({ does: 'carry', replyMs: 2 * leader.raft.term }));
  },
};

test('the aging test detects a planted defect for each of its limits', async () => {
  const result = await ageByLeaderChanges('nodes', CHANGES, (service) => {
    for (const plant of Object.values(DEFECTS)) plant(service);
  });
  expect(exceededLimits(result), formatAging(result)).toEqual(Object.keys(DEFECTS));
});
