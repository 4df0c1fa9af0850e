// Takes the manual's screenshot of the dashboard: node test/docs/draw-dashboard.ts
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { dashboard } from '../../src/observe/dashboard.ts';
import { Replica } from '../../src/replicas/index.ts';
import { type ScheduleContext, type ScheduleOptions, schedule } from '../../src/schedule/index.ts';
import { MemoryRecord } from '../../src/testing/index.ts';
import { closeBrowser, openPage } from '../support/servers/chromium.ts';
import { World } from '../support/virtual/time.ts';

const START = Date.parse('2027-01-10T02:29:30Z');
const MINUTE = 60_000;

/** Runs three replicas on virtual time through a night in which the invoices fail, and returns their leader. */
async function leaderAfterFailedNight(): Promise<Replica> {
  const world = new World();
  const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
  const replicas = ['web-1', 'web-2', 'web-3'].map((label) => {
    const clock = world.host();
    clock.stepWall(START - clock.wallNow());
    return {
      clock,
      raft: new Replica({ record: lease, label, clock, random: () => 0.5 }).on('error', () => {}),
    };
  });
  for (const { raft, clock } of replicas) {
    await world.settle(raft.start(), MINUTE);
    const work = (ms: number) => new Promise<void>((resolve) => clock.setTimer(resolve, ms));
    const add = (options: ScheduleOptions, job: (context: ScheduleContext) => Promise<void>) =>
      void schedule(raft, { ...options, record }, job);
    add(
      { name: 'invoices', cron: '0 3 * * *', retryDelaysMs: [MINUTE, 10 * MINUTE] },
      async ({ attempt }) => {
        await work([42_000, 30_000, 31_000][attempt - 1] ?? 0);
        throw new Error('the mail server answered 421 Service not available');
      },
    );
    add({ name: 'prices', cron: '*/5 * * * *' }, async ({ scheduledAt, attempt }) => {
      const minute = scheduledAt.getUTCMinutes();
      await work(2_000 + ((minute * 370) % 4_000));
      if (minute === 10 && attempt === 1) throw new Error('read ECONNRESET');
    });
    void raft.whileLeader(({ signal }) => once(signal, 'abort'), { name: 'pollOrders' });
    add({ name: 'backup', cron: '30 3 * * *', timeZone: 'Europe/Berlin' }, () => work(4 * MINUTE));
  }
  await world.advance(54 * MINUTE);
  return replicas.find(({ raft }) => raft.isLeader())!.raft;
}

const jobs = dashboard(await leaderAfterFailedNight(), { authorize: () => true, controls: true });
const server = createServer(jobs).listen(0, '127.0.0.1');
await once(server, 'listening');
const width = 1_000;
const page = await openPage(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, {
  width,
  height: 900,
});
await page.locator('.trouble').waitFor();
const { y, height } = (await page.locator('#scheduling').boundingBox())!;
const path = fileURLToPath(new URL('../../src/docs/dashboard.png', import.meta.url));
await page.screenshot({ path, clip: { x: 0, y: 0, width, height: y + height + 14 } });
await closeBrowser();
server.close();
