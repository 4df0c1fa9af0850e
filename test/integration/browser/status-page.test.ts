import type { Page } from 'playwright-core';
import { MemoryStore, RaftNode, type RaftNodeOptions } from 'raftbeat';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import type { RaftMetrics } from '../../../src/wire/metrics-reply.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { closeBrowser, openPage, startBrowser } from '../../support/servers/chromium.ts';
import { HOST, LEADER } from '../../support/virtual/watched.ts';

const ends: (() => unknown)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

afterAll(closeBrowser);

/** Serves a status page for fixed `metrics`, and returns its address. */
async function serve(metrics: unknown, options: HttpTransportOptions = {}): Promise<string> {
  const ip = await freeAddress();
  const transport = new HttpTransport(options);
  ends.push(() => transport.stop());
  await transport.start(ip, async () => metrics as RaftMetrics);
  return ip;
}

/** Starts three nodes and waits for a leader. */
async function cluster(options: Partial<RaftNodeOptions> = {}) {
  await startBrowser();
  // On real time, a pause of this process could outlast the leader's lease.
  const clock = new PatientClock();
  let hasEnded = false;
  void clock.until(() => hasEnded);
  ends.push(() => {
    hasEnded = true;
  });
  const members = await Promise.all([1, 2, 3].map(() => freeAddress()));
  const nodes = members.map(
    (ip) =>
      new RaftNode({
        ip,
        members,
        transport: new HttpTransport(),
        store: new MemoryStore(),
        leaderTimeoutMs: 3_000,
        clock,
        ...options,
      }),
  );
  ends.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.start()));
  const { ip } = await (nodes[0] as RaftNode).waitForLeader();
  const leader = nodes.find((node) => node.ip === ip) as RaftNode;
  return { leader, followers: nodes.filter((node) => node !== leader) as [RaftNode, RaftNode] };
}

/** Opens a node's status page, and records errors and cross-origin requests. */
async function openStatusPage(
  ip: string,
  query = '',
): Promise<{ readonly page: Page; readonly faults: string[] }> {
  const page = await openPage('about:blank');
  ends.push(() => page.context().close());
  const faults: string[] = [];
  page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('request', (request) => {
    const { host, protocol } = new URL(request.url());
    if (host !== ip && protocol !== 'data:') faults.push(`asked for ${request.url()}`);
  });
  await page.goto(`http://${ip}/raft/ui${query}`);
  return { page, faults };
}

/** Waits until the text of `selector` matches. */
async function until(page: Page, selector: string, hasText: RegExp, hasNotText?: string): Promise<void> {
  await page.locator(selector, { hasText, ...(hasNotText && { hasNotText }) }).waitFor();
}

const texts = (page: Page, selector: string): Promise<string[]> => page.locator(selector).allInnerTexts();

describe('The status page', () => {
  test('works with a trailing slash, and links to the leader', async () => {
    const { leader, followers } = await cluster();
    const { page, faults } = await openStatusPage(followers[0].ip, '/');
    expect(faults).toEqual([]);
    expect(await page.getAttribute('#leader a', 'href')).toBe(`http://${leader.ip}/raft/ui/`);
  });

  test('shows the leader, term, lease, nodes and leader history', async () => {
    const { leader, followers } = await cluster({ registry: true });
    await leader.publish('k', 1);
    const { page, faults } = await openStatusPage(leader.ip);
    await until(page, '#peers', /\d ms/);
    expect(await texts(page, '#leader')).toEqual([leader.ip]);
    expect((await texts(page, '#since'))[0]).toMatch(
      /^Term \d+ since [\d-]+ \d\d:\d\d:\d\d \S+, for \d+ (s|min)/,
    );
    expect((await texts(page, '#lease-left'))[0]).toMatch(/^(\d{1,3}|\d,\d{3}) of 3,000 ms$/);
    expect(await texts(page, '#health')).toEqual([expect.stringContaining('3 of 3 voters')]);
    expect(await texts(page, '#tiles .card:has-text("Failures tolerated") b')).toEqual(['1']);
    expect(await texts(page, '#peers .ip')).toEqual([
      `${leader.ip} this node`,
      ...leader.peers.map(({ ip }) => ip).filter((ip) => ip !== leader.ip),
    ]);
    expect(await texts(page, '#peers .badge')).toEqual(['leader', 'follower', 'follower']);
    expect(await texts(page, '#changes li span:last-child')).toEqual([
      `${leader.ip} became leader in term ${leader.term}`,
    ]);
    expect(await page.title()).toBe(`${leader.ip} · leader · raftbeat`);
    const follower = await openStatusPage(followers[0].ip);
    await until(follower.page, '#leader', new RegExp(`^${leader.ip}$`));
    expect(await texts(follower.page, '#lease-left')).toEqual(['see the leader’s page']);
    expect(await texts(follower.page, '#peers .badge')).toEqual(
      followers[0].peers
        .map(({ ip }) => ip)
        .toSorted((a, b) => Number(b === followers[0].ip) - Number(a === followers[0].ip))
        .map((ip) => (ip === leader.ip ? 'leader' : 'follower')),
    );
    expect(await follower.page.locator('#leader a').getAttribute('href')).toBe(`http://${leader.ip}/raft/ui`);
    expect([...faults, ...follower.faults]).toEqual([]);
  });

  test('updates without a reload after a failover, and shows the old leader as unresponsive', async () => {
    const { leader, followers } = await cluster();
    const { page } = await openStatusPage(followers[0].ip);
    await until(page, '#leader', new RegExp(`^${leader.ip}$`));
    await leader.stop();
    await until(page, '#leader', /:\d+$/, leader.ip);
    const [ip = ''] = await texts(page, '#leader');
    const [first = ''] = await texts(page, '#changes li span:last-child');
    expect(first).toMatch(new RegExp(`^${ip} became leader in term \\d+$`));
    const ofLeader = await openStatusPage(ip);
    await until(ofLeader.page, '#peers', /not responding/);
    expect((await texts(ofLeader.page, '#health'))[0]).toContain(`${leader.ip} has not responded since`);
    expect(await texts(ofLeader.page, '#peers tr:has(.bad) .ip')).toEqual([leader.ip]);
  });

  test('shows a banner while the node is down, then reconnects', async () => {
    const ip = await freeAddress();
    const node = new RaftNode({ ip, transport: new HttpTransport() });
    ends.push(() => node.stop());
    await node.start();
    const { page } = await openStatusPage(ip);
    await until(page, '#link-text', /^live$/);
    await node.stop();
    await until(page, '#banner', /^Cannot update: the server is unreachable\. The page shows the state at /);
    expect(await page.locator('#banner').isVisible()).toBe(true);
    await node.start();
    await until(page, '#link-text', /^live$/);
    expect(await page.locator('#banner').isVisible()).toBe(false);
  });

  test('renders HTML in node ids as text', async () => {
    const name = '<img src=x onerror=alert(1)>"&';
    const [peer] = LEADER.peers;
    const change = { atMs: 1_700_000_000_000, leader: name, term: 6 };
    const ip = await serve({
      ...LEADER,
      ip: name,
      leader: name,
      peers: [{ ...peer, ip: name }],
      errors: { [name]: 1 },
      changes: [change],
    });
    const { page, faults } = await openStatusPage(ip);
    await until(page, '#leader', /img/);
    expect(await texts(page, 'h1, #leader')).toEqual([name, name]);
    expect(await texts(page, '#changes li span:last-child')).toEqual([`${name} became leader in term 6`]);
    expect(await page.locator('img').count()).toBe(0);
    expect(faults).toEqual([]);
  });

  test('shows unresponsive peers while there is no leader', async () => {
    const [b, c] = LEADER.peers;
    const ip = await serve({
      ...LEADER,
      isLeader: false,
      state: 'FOLLOWER',
      leader: null,
      leaderSinceMs: null,
      leaseLeftMs: 0,
      peers: [b, { ...c, ip: 'c:1' }],
    });
    const { page } = await openStatusPage(ip);
    await until(page, '#leader', /^No leader$/);
    expect(await texts(page, '#state, #peers .badge')).toEqual([
      'waiting for a leader',
      'waiting',
      'unknown',
      'not responding',
    ]);
    expect(await texts(page, '#since')).toEqual(['Term 6']);
  });

  test('shows the groups, peers and health of a RaftHost', async () => {
    const ip = await serve(HOST);
    const { page, faults } = await openStatusPage(ip);
    await until(page, '#tiles', /Groups20/);
    expect(await texts(page, '#peers .ip')).toEqual(['i:1']);
    expect(await texts(page, '#leader, #health')).toEqual(['20 of 20 have a leader', HOST.health.text]);
    expect(faults).toEqual([]);
  });

  test('passes the access token in the page URL on to its requests', async () => {
    const ip = await serve(LEADER, { ui: { token: 'a token of + length' } });
    const { page, faults } = await openStatusPage(ip, `?token=${encodeURIComponent('a token of + length')}`);
    await until(page, '#leader', /^a:1$/);
    expect(faults).toEqual([]);
  });

  test('works if its URL has the credentials for a proxy', async () => {
    const { page } = await openStatusPage(`user:password@${await serve(LEADER)}`);
    await until(page, '#leader', /^a:1$/);
    expect(page.url()).toContain('user:password@');
  });

  test('does not overflow on a phone', async () => {
    const ip = await serve({ ...LEADER, ip: `${'a-long-name.'.repeat(8)}example:7001` });
    const { page } = await openStatusPage(ip);
    await page.setViewportSize({ width: 390, height: 844 });
    await until(page, '#leader', /^a:1$/);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
  });

  test('preserves the text selection across updates', async () => {
    const { page } = await openStatusPage(await serve(LEADER));
    await until(page, '#peers', /b:1/);
    await page.evaluate(`{
      getSelection().selectAllChildren([...document.querySelectorAll('.ip')].find((cell) => cell.textContent === 'b:1'));
      document.querySelector('#link-text').textContent = 'until the next update';
    }`);
    await until(page, '#link-text', /^live$/);
    expect(await page.evaluate('String(getSelection())')).toBe('b:1');
  });
});

test('the status page lists schedules with their names HTML-escaped, and hides the list if there are none', async () => {
  const { page, faults } = await openStatusPage(await serve(HOST));
  await page.locator('#scheduling').waitFor();
  expect(await texts(page, '.toggle')).toEqual(['eu/<b>report</b>\n0 3 * * * (UTC)', 'eu/new\n@daily (UTC)']);
  expect(await texts(page, '.status')).toEqual(['succeeded', 'not run yet']);
  expect(await texts(page, '#schedules time')).toEqual(
    Array(3).fill(expect.stringMatching(/^2023-11-1\d [\d:]{8} UTC$/)),
  );
  expect((await texts(page, '#limits'))[0]).toMatch(/^Errors are hidden.* read-only/);
  expect(faults).toEqual([]);
  const without = await openStatusPage(await serve(LEADER));
  await until(without.page, '#leader', /a:1/);
  expect(await without.page.locator('#scheduling').isVisible()).toBe(false);
});
