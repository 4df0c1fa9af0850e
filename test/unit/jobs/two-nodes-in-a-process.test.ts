// All nodes of a process share the async context that tells which job has called `stop()` or `resign()`.
import { outsideJob } from 'raftbeat';
import { expect, test } from 'vitest';
import { A, B, L } from '../../support/constants.ts';
import { gate, outcome } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

/** Starts two single-node clusters. Their clocks then stand still, so `handoverMs` never passes. */
async function twoLeaders() {
  const clusters = [A, B].map((ip) => new NodeCluster([ip], { handoverMs: 60 * L }));
  for (const cluster of clusters) await cluster.elect();
  const [first, second] = clusters.map(({ peers }) => peers[0]!.node);
  /** Runs what is due on both nodes, and returns the state of `promise`. */
  const stateOf = async (promise: Promise<unknown>) => {
    for (const cluster of clusters) await cluster.advance(0);
    return outcome(promise);
  };
  return { first: first!, second: second!, stateOf };
}

test.each(['earlier', 'later'])(
  "a job can await its own node's stop() after another node's job, which started %s, has ended",
  async (order) => {
    const { first, second, stateOf } = await twoLeaders();
    const [other, step, stopped] = [gate(), gate(), gate()];
    const jobs = [
      () => second.whileLeader(() => other.shut),
      () => first.whileLeader(() => step.shut.then(() => first.stop()).then(stopped.open)),
    ];
    for (const register of order === 'earlier' ? jobs : jobs.toReversed()) await stateOf(register());
    other.open();
    expect(await stateOf(second.stop())).toBe('resolved');
    step.open();
    expect(await stateOf(stopped.shut)).toBe('resolved');
  },
);

test("when a job stops another node, that node still waits for its own job, but not for the caller's", async () => {
  const { first, second, stateOf } = await twoLeaders();
  const [work, stopped, end] = [gate(), gate(), gate()];
  await stateOf(second.whileLeader(() => work.shut));
  void first.whileLeader(async () => {
    await second.stop();
    stopped.open();
    await end.shut;
  });
  expect(await stateOf(stopped.shut)).toBe('pending');
  // The job's call to the other node does not exempt it from its own node's handover.
  const firstStopped = first.stop();
  expect(await stateOf(firstStopped)).toBe('pending');
  work.open();
  expect([await stateOf(stopped.shut), await stateOf(firstStopped)]).toEqual(['resolved', 'pending']);
  end.open();
  expect(await stateOf(firstStopped)).toBe('resolved');
});

test("a job that awaits a job on another node does not block that job's call to stop the first node", async () => {
  const { first, second, stateOf } = await twoLeaders();
  const stopped = gate();
  void first.whileLeader(async () => {
    void second.whileLeader(() => first.stop().then(stopped.open));
    await stopped.shut;
  });
  expect(await stateOf(stopped.shut)).toBe('resolved');
  await stateOf(second.stop());
});

test("outsideJob() in one node's job does not detach another node's job", async () => {
  const { first, second, stateOf } = await twoLeaders();
  const [step, stopped] = [gate(), gate()];
  await stateOf(first.whileLeader(() => step.shut.then(() => first.stop()).then(stopped.open)));
  void second.whileLeader(() => outsideJob(step.open));
  expect(await stateOf(stopped.shut)).toBe('resolved');
  await stateOf(second.stop());
});
