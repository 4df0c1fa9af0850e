import { WhileLeader } from 'raftbeat/nestjs';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { Application, reports } from './application.ts';

test('an application boots as a standby, and starts its job each time it may lead', async () => {
  const app = new Application();
  const job = vi.fn();
  let isLive = false;
  const options = { record: new MemoryRecord(), clock: app.world.host(), mayLead: () => isLive };
  await app.boot({ providers: [reports([WhileLeader()], job)] }, { elector: () => new Replica(options) });
  const starts: number[] = [];
  for (isLive of [false, true, false, true]) {
    await app.advance(8_000);
    starts.push(job.mock.calls.length);
  }
  expect(starts).toEqual([0, 1, 1, 2]);
});
