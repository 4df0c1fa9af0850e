import { RaftHost } from 'raftbeat/host';
import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { elected, KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

describe.each(KINDS)('on %s,', (kind) => {
  test('a schedule can be registered again, but only once, while its node or group is still stopping', async () => {
    const service = await elected(kind);
    const { leader } = service;
    const { process } = leader;
    void leader.add();
    await service.runTo(11);
    if (process instanceof RaftHost) {
      void process.group('jobs').leave();
      process.group('jobs');
    } else {
      void process.stop();
      void process.start();
    }
    void leader.add();
    await expect(leader.add()).rejects.toMatchObject({ code: 'BAD_OPTION' });
    await service.runTo(15);
    for (const other of service.instances) if (other !== leader) void other.add();
    await service.runTo(41);
    expect(service.ticks.at(-1)).toBe(40);
  });
});
