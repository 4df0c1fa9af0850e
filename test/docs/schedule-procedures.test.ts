// Runs the manual's procedures to edit, rename and remove a schedule on three instances, on virtual time.
import { type Jobs, startJobs } from 'raftbeat/jobs';
import { controlSchedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { SCHEDULES_RECORD } from '../../src/replicas/schedules-record.ts';
import { SimRandom } from '../../src/testing/sim/random.ts';
import { START } from '../support/schedules/schedule-cluster.ts';
import { sweep } from '../support/sweeps.ts';
import { World } from '../support/virtual/time.ts';
import { recipesOf } from './documents.ts';

const AsyncFunction = (async () => {}).constructor as FunctionConstructor;
const EVERY_10_S = '*/10 * * * * *';

/** Returns the code that the page shows, without its imports and the setup of `jobs`. */
function recipe(text: string): string {
  const { code } = recipesOf('src/docs/operating-schedules.md')(text);
  return code.replace(/^[\s\S]*?^const jobs = .*/m, '').replaceAll(/^import .*/gm, '');
}

const release = (name: string): string =>
  `jobs.schedule({ name: '${name}', cron: '${EVERY_10_S}' }, (run) => console.log('sending', run.scheduledAt));`;

class Deployed {
  readonly world = new World();
  readonly record = new MemoryRecord();
  /** The time of each report, in seconds: when it was due if the job prints that, or else when it was sent. */
  readonly sent: number[] = [];
  instances: Jobs[] = [];
  readonly #lease = new MemoryRecord();
  readonly #random = new SimRandom(1, 'procedures');

  constructor() {
    SCHEDULES_RECORD.define(this.#lease, () => this.record);
  }

  /** Replaces the instances one at a time, the leader last. */
  async deploy(code: string, stepMs = 0): Promise<void> {
    const old = this.instances.toSorted((a, b) => Number(a.isLeader()) - Number(b.isLeader()));
    this.instances = [];
    for (const index of [0, 1, 2]) {
      const options = { clock: this.world.host(), random: () => this.#random.next(), stopOnSignals: false };
      const jobs = await this.finish(startJobs({ ...options, record: this.#lease, leaderTimeoutMs: 2_000 }));
      this.instances.push(jobs.on('warning', () => {}));
      await this.run(jobs, code);
      await this.world.advance(stepMs);
      if (old[index] !== undefined) await this.finish(old[index].stop());
    }
  }

  run<T>(jobs: Jobs, code: string): Promise<T> {
    const log = (text: string, due?: Date): void => {
      if (text.startsWith('sending'))
        this.sent.push(Math.floor((due ? +due - START : this.world.now) / 1_000));
    };
    const program = new AsyncFunction('jobs', 'controlSchedule', 'console', code);
    return this.finish(program(jobs, controlSchedule, { log }));
  }

  finish<T>(promise: Promise<T>): Promise<T> {
    return this.world.settle(promise, 60_000);
  }

  runTo(seconds: number): Promise<void> {
    return this.world.advance(seconds * 1_000 - this.world.now);
  }
}

test('an edit takes effect, and an invalid one leaves the schedule running', async () => {
  const service = new Deployed();
  await service.deploy('');
  const code = `${recipe('function scheduleReport')} return scheduleReport;`;
  const edits: ((cron: string) => void)[] = [];
  for (const jobs of service.instances) edits.push(await service.run(jobs, code));
  await service.runTo(11);
  for (const edit of edits) edit(EVERY_10_S);
  service.sent.length = 0;
  await service.runTo(25);
  for (const edit of edits)
    expect(() => edit('61 * * * *')).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
  await service.runTo(45);
  expect(service.sent).toEqual([20, 30, 40]);
  expect(service.record.value).not.toContain('check');
});

test('a run that is in progress finishes after an edit', async () => {
  const service = new Deployed();
  await service.deploy('');
  await service.runTo(5);
  const [jobs] = service.instances.filter((each) => each.isLeader()) as [Jobs];
  const slow = recipe('function scheduleReport').replace(
    /\(\) => \{\n.*\n/,
    '({ signal }) => {\n signals.push(signal); return new Promise(() => {});\n',
  );
  const [edit, signals] = await service.run<[(cron: string) => void, AbortSignal[]]>(
    jobs,
    `const signals = []; ${slow} return [scheduleReport, signals];`,
  );
  await service.runTo(11);
  edit(EVERY_10_S);
  await service.runTo(25);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
});

test.each(sweep([9_000, 1_000, 3_300, 25_000]))(
  'a rename sends each report once, with %d ms between the steps of a deploy',
  async (stepMs) => {
    const bothNames = recipe('switchAt')
      .replace(/new Date\('.*?'\)/, `new Date(${START + 100_000})`)
      .replaceAll('0 3 * * *', EVERY_10_S);
    const service = new Deployed();
    await service.deploy(release('report'));
    await service.runTo(15);
    await service.deploy(bothNames, stepMs);
    await service.runTo(105);
    await service.deploy(release('daily-report'), stepMs);
    await service.runTo(205);
    expect(service.sent).toEqual(Array.from({ length: 20 }, (_, index) => 10 * (index + 1)));
  },
);

describe('deleting the state of a paused schedule', () => {
  async function paused(): Promise<Deployed> {
    const service = new Deployed();
    await service.deploy(release('report') + release('other').replace('sending', 'other'));
    await service.runTo(15);
    await service.finish(controlSchedule(service.instances[0]!, 'report').pause());
    return service;
  }

  test.each([true, false])(
    'removes only that state after the deploy (on the leader: %s)',
    async (isLeader) => {
      const service = await paused();
      await service.deploy('');
      await service.runTo(25);
      expect(service.record.value).toContain('"report"');
      const jobs = service.instances.find((each) => each.isLeader() === isLeader)!;
      for (const _ of [1, 2]) await service.run(jobs, recipe('deleted the state'));
      await service.runTo(45);
      expect(Object.keys(JSON.parse(service.record.value!).schedules)).toEqual(['other']);
      expect(service.sent).toEqual([10]);
    },
  );

  test('lets the job run again during the deploy, as the manual warns', async () => {
    const service = await paused();
    await service.deploy(recipe('deleted the state'), 20_000);
    expect(service.sent.length).toBeGreaterThan(1);
  });
});
