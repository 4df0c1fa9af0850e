import { expect, onTestFinished, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { REDIS, Server } from '../../support/servers/server.ts';
import { instanceThatPrints, startInstances } from './instances.ts';

test.runIf(await isInstalled('redis-server'))(
  'in the BullMQ example, only the current leader produces jobs, and every instance consumes jobs',
  async () => {
    const redis = await Server.start(REDIS);
    onTestFinished(() => redis.end());
    const instances = await startInstances('bullmq.ts', 3, { REDIS_URL: `redis://${redis.address}` });
    const first = await instanceThatPrints(instances, /producing with fencing token \d+/);
    const rest = instances.filter((instance) => instance !== first);
    for (const { run } of instances) await run.says(/processed report-\d+/);
    first.run.signal('SIGTERM');
    expect(await first.run.ends(), first.run.output).toBe(0);
    await instanceThatPrints(rest, /producing/);
  },
);
