import { expect, onTestFinished, test, vi } from 'vitest';
import { RejectionThrottle } from '../../../src/runtime/rejection-throttle.ts';

const failure = new Error('no leader');

/** A throttle whose clock stands still until `turn` is called, as under fake timers. */
function setUp() {
  const queued: (() => void)[] = [];
  const throttle = new RejectionThrottle({ afterMail: (run: () => void) => queued.push(run) } as never);
  const fail = () => throttle.run(() => Promise.reject(failure)).catch((error) => error);
  const failMany = (count: number) => Promise.all(Array.from({ length: count }, fail));
  return { throttle, queued, fail, failMany, turn: () => queued.splice(0).map((run) => run()) };
}

/** Whether `promise` resolves without a turn of the event loop. */
async function isImmediate(promise: Promise<unknown>): Promise<boolean> {
  await null;
  return Promise.race([
    promise.then(() => true),
    new Promise<boolean>((done) => process.nextTick(done, false)),
  ]);
}

test('occasional failures schedule nothing', async () => {
  const { queued, failMany } = setUp();
  await failMany(19);
  expect(queued).toEqual([]);
});

test('after a burst, each rejection is delayed, and arrives although the clock stands still', async () => {
  const { fail, queued } = setUp();
  const delayed = [];
  for (let at = 1; at <= 123; at++) {
    const call = fail();
    if (!(await isImmediate(call))) delayed.push(at);
    expect(await call).toBe(failure);
  }
  expect(delayed).toEqual([121, 122, 123]);
  expect(queued).toHaveLength(1);
});

test('a loop gets one try per turn, until a turn passes without a failure', async () => {
  const { fail, failMany, turn } = setUp();
  await failMany(120);
  for (let turns = 0; turns < 3; turns++) {
    const call = fail();
    expect(await isImmediate(call)).toBe(false);
    turn();
    expect(await isImmediate(call)).toBe(true);
  }
  turn();
  expect(await isImmediate(fail())).toBe(true);
});

test('a call that fails after the burst is over is not delayed', async () => {
  const { throttle, failMany, turn } = setUp();
  await failMany(120);
  const call = throttle.run(() => {
    turn();
    return Promise.reject(failure);
  });
  expect(await isImmediate(call.catch(() => {}))).toBe(true);
});

test('failures in different turns do not add up', async () => {
  const { failMany, turn } = setUp();
  for (let turns = 0; turns < 5; turns++) {
    expect(await isImmediate(failMany(100))).toBe(true);
    turn();
  }
});

test('neither a batch that fails together nor a later success is delayed', async () => {
  const { throttle, failMany } = setUp();
  expect(await isImmediate(failMany(500))).toBe(true);
  expect(await isImmediate(throttle.run(async () => 1))).toBe(true);
});

test('a virtual clock releases delayed rejections in order, and their one channel is closed', async () => {
  const close = vi.spyOn(MessagePort.prototype, 'close');
  const post = vi.spyOn(MessagePort.prototype, 'postMessage');
  onTestFinished(() => void vi.restoreAllMocks());
  const { fail, failMany, turn } = setUp();
  await failMany(120);
  const order: number[] = [];
  const delayed = Promise.all([0, 1, 2].map((at) => fail().then(() => order.push(at))));
  expect(await isImmediate(delayed)).toBe(false);
  turn();
  expect(await isImmediate(delayed)).toBe(true);
  expect(order).toEqual([0, 1, 2]);
  expect(post).toHaveBeenCalledOnce();
  expect(close).toHaveBeenCalledOnce();
});
