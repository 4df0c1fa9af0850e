import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { StateReply } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { reportSkip } from '../../support/skips.ts';
import { commandsBelow, SECRET, Site } from './site.ts';

/** The test timeout is longer than the commands' own timeouts, so that a failing test still cleans up. */
const LONG_TIMEOUT = { timeout: 600_000 };
const NAMES = ['billing-0', 'billing-1', 'billing-2'];

if (process.platform !== 'linux') reportSkip('the runbook procedures, which need Linux');

async function stateOf(site: Site, name: string): Promise<StateReply> {
  return (await site.ask(name, { type: 'state' })) as StateReply;
}

/** Returns the nodes that report being able to vote. */
async function voters(site: Site, names: readonly string[]): Promise<readonly string[]> {
  const states = await Promise.all(names.map((name) => stateOf(site, name)));
  return names.filter((_, at) => states[at]?.votes);
}

async function leaderOf(site: Site): Promise<StateReply> {
  const { leader } = await stateOf(site, 'billing-0');
  return stateOf(site, leader ?? '');
}

/** Writes into the registry as another member would. */
async function publish(site: Site, key: string): Promise<void> {
  const { ip, term } = await leaderOf(site);
  const writes = [{ number: 1, key, value: '"kept"' }];
  const process = Math.floor(Math.random() * 1e9);
  const reply = await site.ask(ip, { type: 'writes', process, term, writes });
  expect(reply).toMatchObject({ outcomes: [{ timestamp: expect.any(Number) }] });
}

async function read(site: Site, key: string): Promise<unknown> {
  return site.ask((await leaderOf(site)).ip, { type: 'read', key });
}

/** Returns the span in which each leader of `loaded-service.ts` certainly led, in the order of their tokens. */
function leadershipsIn(journal: string): readonly { token: number; first: number; last: number }[] {
  const lines = readFileSync(journal, 'utf8').trim().split('\n');
  const entries: { ip: string; token: number; from: number; to: number }[] = lines.map((line) =>
    JSON.parse(line),
  );
  return [...Map.groupBy(entries, ({ ip, token }) => `${ip} ${token}`).values()]
    .map((own) => ({ token: own[0]?.token ?? NaN, first: own[0]?.to ?? NaN, last: own.at(-1)?.from ?? NaN }))
    .toSorted((a, b) => a.token - b.token);
}

const KEPT = { datum: expect.objectContaining({ value: '"kept"' }) };

describe.runIf(process.platform === 'linux')(
  'in a cluster without a registry, the runbook procedure',
  LONG_TIMEOUT,
  () => {
    test('recovers from a lost disk and a corrupt store', async () => {
      await using site = await Site.open(false);
      const [moveAway, start] = commandsBelow('Lost disk');
      await site.loseDisk('billing-2');
      await site.follow(start);
      expect(await voters(site, NAMES)).toEqual(NAMES);
      await site.crash('billing-2');
      writeFileSync(site.path('billing-2', 'var/lib/billing/raft'), 'damaged');
      await site.type('billing-2', 'systemctl start raftbeat@billing-2');
      await site.follow(moveAway);
      await site.follow(start);
      expect(await voters(site, NAMES)).toEqual(NAMES);
    });

    test("changes a node's address without restarting the other nodes", async () => {
      await using site = await Site.open(false);
      const [updatePeers] = commandsBelow('Changing an address');
      await site.crash('billing-2');
      site.move('billing-2', 4);
      await site.follow(updatePeers);
      await site.type('billing-2', 'systemctl start raftbeat@billing-2');
      await site.waitForAgreement(1, 2, 4);
      expect(await voters(site, NAMES)).toEqual(NAMES);
    });

    test('replaces a machine without restarting the other nodes', async () => {
      await using site = await Site.open(false);
      await site.crash('billing-2');
      site.install('billing-2', 4);
      const [replace] = commandsBelow('Lost machine');
      await site.follow(replace);
      expect(await voters(site, NAMES)).toEqual(NAMES);
    });

    test('recovers from quorum loss and keeps fencing tokens increasing', async () => {
      await using site = await Site.open(false);
      const { term } = await leaderOf(site);
      const [recover, start] = commandsBelow('Lost quorum');
      for (const name of ['billing-1', 'billing-2']) await site.loseDisk(name);
      await site.follow(recover);
      await site.follow(start);
      await site.waitForAgreement(1, 2, 3);
      expect(await voters(site, NAMES)).toEqual(NAMES);
      expect((await leaderOf(site)).term).toBeGreaterThan(term + 1_000_000);
    });

    test('rotates the secret in three deploys, even if RAFTBEAT_SECRET stays set throughout', async () => {
      await using site = await Site.open(false);
      const page = readFileSync(new URL('../../../src/docs/security.md', import.meta.url), 'utf8');
      const steps = page.match(/RAFTBEAT_SECRETS='.*'/g) ?? [];
      expect(steps).toHaveLength(3);
      const [gate] = commandsBelow('Rolling deploys');
      for (const step of steps)
        for (const name of NAMES) {
          const line = step.replace('OLD', SECRET).replace('NEW', 'the secret that replaces it');
          appendFileSync(site.path(name, 'etc/billing/environment'), `${line}\n`);
          await site.type(name, `systemctl stop raftbeat@${name}; systemctl start raftbeat@${name}\n${gate}`);
        }
      await expect(stateOf(site, 'billing-0')).rejects.toMatchObject({ code: 'UNAUTHORIZED' });
      const resign = 'npx raftbeat resign 10.0.0.1:7001';
      expect(await site.type('billing-0', resign)).toContain('billing-');
    });

    test('grows from three nodes to five and back under load, with one leader at a time', async () => {
      await using site = await Site.open(false, join(import.meta.dirname, 'loaded-service.ts'));
      const [add = ''] = commandsBelow('Changing membership');
      const [, restart = ''] = add.split('# on each other node in turn\n');
      const [gate = ''] = commandsBelow('Rolling deploys');
      const names = [...NAMES];
      const finishChange = async (): Promise<void> => {
        const addresses = names.map((_, at) => `10.0.0.${at + 1}:7001`).join(' ');
        await site.type('billing-0', gate.replace(/10\.0\.0\.1.*7001/, addresses));
        for (const name of names)
          expect((await stateOf(site, name)).members?.map(({ ip }) => ip)).toEqual(names);
      };
      for (const name of ['billing-3', 'billing-4']) {
        site.install(name, names.push(name));
        await site.follow(add.replaceAll('billing-3', name).replace('10.0.0.4', `10.0.0.${names.length}`));
        await finishChange();
      }
      while (names.length > NAMES.length) {
        const removed = names.pop() ?? '';
        await site.type(removed, `systemctl stop raftbeat@${removed}`);
        site.retire(removed);
        for (const name of names) await site.type(name, `sed -i 's/ ${removed}//' /etc/billing/environment`);
        for (const name of names) await site.type(name, restart);
        await finishChange();
      }
      const leaderships = leadershipsIn(site.path('.', 'journal'));
      expect(leaderships.length).toBeGreaterThan(4);
      for (const [at, next] of leaderships.slice(1).entries()) {
        expect(next.token).toBeGreaterThan(leaderships[at]?.token ?? Infinity);
        expect(next.first).toBeGreaterThan(leaderships[at]?.last ?? Infinity);
      }
    });
  },
);

describe.runIf(process.platform === 'linux')(
  'in a cluster with a registry, the runbook procedure',
  LONG_TIMEOUT,
  () => {
    test("recovers from a lost disk and restores the node's vote", async () => {
      await using site = await Site.open(true);
      await publish(site, 'k');
      const [, start, addAgain] = commandsBelow('Lost disk');
      await site.loseDisk('billing-2');
      await site.follow(start);
      expect(await voters(site, NAMES)).toEqual(NAMES);
      await site.follow(addAgain);
      expect(await voters(site, NAMES)).toEqual(NAMES);
      expect(await read(site, 'k')).toEqual(KEPT);
    });

    test('replaces a machine without restarting the other nodes', async () => {
      await using site = await Site.open(true);
      await site.crash('billing-2');
      site.install('billing-2', 4);
      const [replace] = commandsBelow('Lost machine');
      await site.follow(replace);
      expect(await voters(site, NAMES)).toEqual(NAMES);
    });

    test("recovers from quorum loss with the survivor's data", async () => {
      await using site = await Site.open(true);
      await publish(site, 'k');
      const { term } = await leaderOf(site);
      const [recover, start, add] = commandsBelow('Lost quorum');
      for (const name of ['billing-1', 'billing-2']) await site.loseDisk(name);
      await site.follow(recover);
      await site.follow(start);
      await site.follow(add);
      expect(await voters(site, NAMES)).toEqual(NAMES);
      expect((await leaderOf(site)).term).toBeGreaterThan(term + 1_000_000);
      expect(await read(site, 'k')).toEqual(KEPT);
    });

    test('replaces a member while the cluster is running', async () => {
      await using site = await Site.open(true);
      await publish(site, 'k');
      site.install('billing-3', 4);
      const [, replace] = commandsBelow('Changing membership');
      await site.follow(replace);
      const names = ['billing-0', 'billing-1', 'billing-3'];
      expect(await voters(site, names)).toEqual(names);
      expect(await read(site, 'k')).toEqual(KEPT);
    });
  },
);
