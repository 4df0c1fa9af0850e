import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { outcome } from '../../support/promises.ts';
import { KINDS, Service } from '../../support/schedules/service.ts';

test.each(KINDS)(
  'on %s, schedule() resolves within 6 s of stop(), even if the database does not respond',
  async (kind) => {
    const service = new Service(kind);
    const record = new MemoryRecord();
    const calls = new Map(service.instances.map((each) => [each, each.add({ record, cron: '* * * * * *' })]));
    await service.runTo(10);
    const silence = () => new Promise<never>(() => {});
    Object.assign(record, { read: silence, swap: silence });
    await service.runTo(13);
    const { leader } = service;
    await service.finish(leader.process.stop());
    await service.world.advance(6_000);
    expect(await outcome(calls.get(leader)!)).toBe('resolved');
  },
);
