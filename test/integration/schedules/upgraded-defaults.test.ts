// The same program, with no options, on the last release and on this version. The release gives it no run lease,
// and short waits between attempts.
import * as replicas from 'raftbeat/replicas';
import * as schedules from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { afterAll, expect, test } from 'vitest';
import { Previous } from '../../support/previous-release.js';
import { wallMs } from '../../support/schedules/schedule-cluster.js';
import { World } from '../../support/virtual/time.js';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());

const VERSIONS = {
  current: { ...replicas, ...schedules },
  released: {
    ...(await previous.import<typeof replicas>('./replicas')),
    ...(await previous.import<typeof schedules>('./schedule')),
  },
};
type Version = keyof typeof VERSIONS;

/** Replicas whose schedule is due at 40 s and every minute. A run takes 12 s, and ignores its signal. */
class Deploy {
  readonly starts: string[] = [];
  fails = false;
  readonly #world = new World();
  readonly #lease = new MemoryRecord();
  readonly #record = new MemoryRecord();
  #replica: replicas.Replica | undefined;

  /** At `seconds`, starts an instance of `version`, and then stops the one before it. */
  async switchAt(seconds: number, version: Version): Promise<void> {
    await this.runTo(seconds);
    const old = this.#replica;
    this.#replica = this.#start(version);
    await this.runTo(seconds + 1);
    void old?.stop();
  }

  runTo(seconds: number): Promise<void> {
    return this.#world.advance(seconds * 1_000 - this.#world.now);
  }

  #start(version: Version): replicas.Replica {
    const { Replica, schedule } = VERSIONS[version];
    const clock = this.#world.host();
    const raft = new Replica({ record: this.#lease, clock, leaderTimeoutMs: 1_000, handoverMs: 1_000 });
    raft.on('warning', () => {}).on('error', () => {});
    void raft.start();
    void schedule(raft, { name: 'report', cron: '* * * * *', record: this.#record }, (context) => {
      this.starts.push(
        `${(context.scheduledAt.getTime() - wallMs(0)) / 1_000}#${context.attempt} ${version}`,
      );
      if (this.fails) throw new Error('the mail server is down');
      return new Promise<void>((done) => clock.setTimer(done, 12_000));
    });
    return raft;
  }
}

test('an upgrade and a rollback between runs start each run once', async () => {
  const deploy = new Deploy();
  await deploy.switchAt(0, 'released');
  await deploy.switchAt(60, 'current');
  await deploy.switchAt(120, 'released');
  await deploy.runTo(180);
  expect(deploy.starts).toEqual(['40#1 released', '100#1 current', '160#1 released']);
});

test('a leader of the release restarts a run that a stopping instance of this version is finishing', async () => {
  const deploy = new Deploy();
  await deploy.switchAt(0, 'current');
  await deploy.switchAt(41, 'released');
  await deploy.runTo(60);
  expect(deploy.starts).toEqual(['40#1 current', '40#2 released']);
});

test('a rollback during the long wait loses no retry', async () => {
  const deploy = new Deploy();
  deploy.fails = true;
  await deploy.switchAt(0, 'current');
  await deploy.switchAt(50, 'released');
  deploy.fails = false;
  await deploy.runTo(60);
  expect(deploy.starts).toEqual(['40#1 current', '40#2 current', '40#3 released']);
});
