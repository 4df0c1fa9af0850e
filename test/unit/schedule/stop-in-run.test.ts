import { outsideJob } from 'raftbeat';
import { expect, test } from 'vitest';
import { A } from '../node/virtual.js';
import { ScheduleLab } from './fixture.js';

test('a run that stops its node through outsideJob is recorded, and not repeated', async () => {
  const lab = new ScheduleLab();
  void lab.add({}, (_, { node }) => void outsideJob(() => node.stop()));
  await lab.runTo(11);
  expect(lab.node(A).metrics().isRunning).toBe(false);
  await lab.start();
  void lab.add();
  await lab.runTo(19);
  expect([lab.ticks(), lab.errorCodes]).toEqual([[10], []]);
});
