// Three processes of the packed package on Mosquitto, through an outage, a crash and two rolling deploys.
import { expect, test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { isInstalled } from '../../../support/debian.ts';
import { MOSQUITTO, Server } from '../../../support/servers/server.ts';
import { Fleet, install, MEMBERS } from './fleet.ts';

test.runIf(await isInstalled('mosquitto'))(
  'a job survives a broker restart, kill -9 and a deploy, and the gate stops a release that cannot send',
  async () => {
    const broker = await Server.start(MOSQUITTO);
    cleanups.push(() => broker.end());
    const fleet = new Fleet(await install(), broker);
    const healthy = () => fleet.waitFor('an open gate', async () => (await fleet.gate('a')).ok);
    await Promise.all(MEMBERS.map((ip) => fleet.start(ip)));
    await healthy();
    const first = await fleet.nextWrite();

    await broker.end();
    for (const { run } of fleet.instances.values()) await run.says(/NO_LEADER/);
    await broker.restart();
    const second = await fleet.nextWrite(first.token);

    await fleet.stop(second.ip, 'SIGKILL');
    const third = await fleet.nextWrite(second.token);
    await fleet.start(second.ip);
    await healthy();

    expect(await fleet.deploy()).toBeNull();
    await fleet.nextWrite(third.token);

    expect(await fleet.deploy({ RELEASE: 'broken' })).toBe('a');
    for (const ip of MEMBERS)
      await expect
        .poll(async () => JSON.stringify(await fleet.gate(ip)))
        .toMatch(/"ok":false.*this release cannot send/);
    await fleet.nextWrite();
    expect(await fleet.deploy()).toBeNull();
    await fleet.nextWrite();

    fleet.expectNoCrashOrOverlap();
  },
);
