// What the page says about the members and the leader while they fail.
import type { Page } from 'playwright-core';
import { afterAll, describe, expect, test } from 'vitest';
import { LiveDashboard, texts, until, visit } from '../../support/dashboard/live-page.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import { elected, type Instance, type Service } from '../../support/schedules/service.ts';
import { closeBrowser } from '../../support/servers/chromium.ts';
import { LOSE } from '../../support/virtual/network.ts';

afterAll(closeBrowser);

const roleOf = (page: Page, { ip }: Instance) => texts(page, `#peers [data-key="${ip}"] .badge`);

const TARGETS = [
  ['node', 'nodes', ({ raft }: Instance) => raft],
  ['group', 'groups', ({ raft }: Instance) => raft],
  ['host', 'groups', ({ process }: Instance) => process],
] as const;

describe.each(TARGETS)('the page of a %s that follows', (name, kind, targetOf) => {
  async function open(service: Service, instance: Instance) {
    const live = new LiveDashboard(service, targetOf(instance));
    return { live, page: await visit(await listen(live.listener)) };
  }
  /** A group's page has no table of nodes. */
  const inTable = (role: string) => (name === 'group' ? [] : [role]);

  test('marks a dead member, and says that no further failure is tolerated', async () => {
    const service = await elected(kind);
    const [follower, victim] = service.followers;
    const { page, live } = await open(service, follower);
    expect(await texts(page, '#members, #verdict')).toEqual([
      'All members are responding. The cluster tolerates 1 more failure.',
      'This instance has no whileLeader job or schedule',
    ]);
    service.kill(victim);
    await live.advance(3_000);
    await until(
      page,
      '#members.alarm',
      `${victim.ip} is not responding. The cluster tolerates no further failure.`,
    );
    expect(await page.innerText('#verdict')).toBe('1 member needs attention');
    expect(await roleOf(page, victim)).toEqual(inTable('not responding'));
  });

  test('shows the members as unknown if the leader does not answer', async () => {
    const service = await elected(kind);
    const [follower, other] = service.followers;
    service.network.treatType('state', () => LOSE);
    const { page } = await open(service, follower);
    await until(page, '#members.alarm', 'The state of the members is unknown');
    expect(await page.innerText('#verdict')).toBe('The members’ state is unknown');
    for (const peer of [service.leader, other]) expect(await roleOf(page, peer)).toEqual(inTable('unknown'));
  });

  test('does not blame a live peer during an election, although an earlier call to it failed', async () => {
    const service = await elected(kind);
    const { leader } = service;
    const [survivor, other] = service.followers;
    // Its calls fail while it campaigns, and as a follower it never calls that peer again.
    const heal = service.network.isolate(survivor.ip);
    await service.runTo(10);
    heal();
    await service.runTo(15);
    service.kill(leader);
    // Hold the election back, so that the page sees it.
    service.network.treat((_from, _to, { type }) => (type === 'state' ? null : LOSE));
    const isBlamed = () => survivor.process.metrics().health.missing.includes(other.ip);
    expect(await service.world.until(isBlamed, 5_000)).toBe(true);
    const { page } = await open(service, survivor);
    expect(isBlamed()).toBe(true);
    expect(await page.textContent('.summary')).not.toContain(other.ip);
    expect(await roleOf(page, other)).toEqual(inTable('unknown'));
    expect(await texts(page, '#peers .badge.good')).toEqual([]);
  });
});

test.each([...TARGETS, ['replica', 'replicas', ({ raft }: Instance) => raft] as const])(
  'the page of a leading %s claims no leadership while its server is gone',
  async (_, kind, targetOf) => {
    const service = await elected(kind);
    const live = new LiveDashboard(service, targetOf(service.leader));
    let isUp = true;
    const page = await visit(
      await listen((request, response) => (isUp ? live.listener(request, response) : response.destroy())),
    );
    const claims = async () => [
      await page.title(),
      ...(await texts(page, '#state, #leader, #verdict, #peers .badge')),
    ];
    const before = await claims();
    isUp = false;
    await until(page, '#banner', 'the server is unreachable');
    expect(await page.title()).toBe(`${service.leader.ip} · unknown · raftbeat`);
    expect(new Set((await claims()).slice(1))).toEqual(new Set(['unknown', 'Unknown']));
    expect(await page.innerText('body')).not.toMatch(
      /is the leader|leading|leads|led by|lease left|tolerate/i,
    );
    isUp = true;
    await until(page, '#link-text', /^live$/);
    expect(await claims()).toEqual(before);
  },
);

test('the page of a leader blames only the dead member', async () => {
  const service = await elected('nodes');
  const { leader, followers } = service;
  service.kill(followers[0]);
  await service.runTo(10);
  const page = await visit(await listen(new LiveDashboard(service, leader.raft).listener));
  const roles = await Promise.all([leader, ...followers].map((instance) => roleOf(page, instance)));
  expect(roles.flat()).toEqual(['leader', 'not responding', 'follower']);
  expect(await page.innerText('#verdict')).toBe('1 member needs attention');
});
