// Three processes of the packed package on Mosquitto adopt a secret, and then share their topic with another cluster.

import { expect, test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { isInstalled } from '../../../support/debian.ts';
import { MOSQUITTO, Server } from '../../../support/servers/server.ts';
import { SilentProxy } from '../../../support/servers/silent-proxy.ts';
import { Fleet, install, MEMBERS } from './fleet.ts';

const UNSIGNED = { REGISTRY: 'on' };
const PRODUCTION = { ...UNSIGNED, RAFTBEAT_SECRET: 'the secret of production' };
const STAGING = { ...UNSIGNED, RAFTBEAT_SECRET: 'the secret of staging' };

/** Returns a check that the job runs, and that each node can write, and holds exactly this cluster's writes. */
function checkerOf(fleet: Fleet, name: string): (ips?: readonly string[]) => Promise<void> {
  const written: Record<string, string> = {};
  return async (ips = [...fleet.instances.keys()]) => {
    await fleet.nextWrite();
    for (const ip of ips) {
      const key = `test/${Object.keys(written).length}`;
      written[key] = name;
      expect(await fleet.write(ip, key, name)).toEqual(written);
    }
  };
}

function outputOf({ instances }: Fleet): string {
  return [...instances.values()].map(({ run }) => run.output).join('\n');
}

async function gateOpens(fleet: Fleet, ip = 'a'): Promise<void> {
  await fleet.waitFor(`the gate of ${ip}`, async () => (await fleet.gate(ip)).ok);
}

test.runIf(await isInstalled('mosquitto'))(
  'a cluster adopts a secret, and survives a second cluster, a broker restart, kill -9 and a silent connection',
  async () => {
    const broker = await Server.start(MOSQUITTO);
    cleanups.push(() => broker.end());
    const fleet = new Fleet(await install(), broker);
    const staging = new Fleet(await install(), broker);
    const expectToWork = checkerOf(fleet, 'production');
    const expectStagingToWork = checkerOf(staging, 'staging');
    await Promise.all(MEMBERS.map((ip) => fleet.start(ip, UNSIGNED)));
    await gateOpens(fleet);
    await expectToWork();

    for (const stage of ['send', 'accept', undefined]) {
      const replaced = [...fleet.instances.values()];
      expect(await fleet.deploy({ ...PRODUCTION, UNSIGNED: stage })).toBeNull();
      await expectToWork();
      for (const { run } of replaced) {
        expect(run.output).toContain('NO_AUTHENTICATION');
        expect(run.output).not.toMatch(/BAD_SIGNATURE|BAD_MESSAGE/);
      }
    }
    expect(outputOf(fleet)).not.toMatch(/NO_AUTHENTICATION|BAD_SIGNATURE|BAD_MESSAGE/);

    // Staging has the same ids, topic and keys, and runs until the end.
    await Promise.all(MEMBERS.map((ip) => staging.start(ip, STAGING)));
    await gateOpens(staging);
    await expectStagingToWork();
    for (const { run } of fleet.instances.values()) await run.says(/BAD_SIGNATURE.*secret/);
    await gateOpens(fleet);
    await expectToWork();

    await broker.end();
    for (const { run } of fleet.instances.values()) await run.says(/CUT_OFF/);
    await broker.restart();
    await gateOpens(fleet);
    await expectToWork();

    const { ip, token } = await fleet.nextWrite();
    await fleet.stop(ip, 'SIGKILL');
    await fleet.nextWrite(token);
    await expectToWork();
    using proxy = await SilentProxy.start(`mqtt://${broker.address}`);
    await fleet.start(ip, { ...PRODUCTION, BUS_URL: proxy.url });
    await gateOpens(fleet, ip);

    proxy.silence();
    const { run } = fleet.instances.get(ip)!;
    const cause = `${ip} is cut off from the bus`;
    await run.says(new RegExp(`CUT_OFF.*${cause}`));
    await expect.poll(async () => (await fleet.gate(ip)).problems[0]).toContain(cause);
    expect((await fleet.gate(ip)).problems.join()).not.toMatch(/is not running|recover/);
    await expectToWork(MEMBERS.filter((other) => other !== ip));
    proxy.resume();
    await gateOpens(fleet, ip);

    await expectToWork();
    await expectStagingToWork();
    for (const each of [fleet, staging]) {
      expect(outputOf(each)).not.toContain('DUPLICATE_PEER');
      each.expectNoCrashOrOverlap();
    }
  },
);
