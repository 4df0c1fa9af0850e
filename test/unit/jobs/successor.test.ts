import type { Logger, Member } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { HostCluster, leads } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { NodeCluster, smallNumbers } from '../../support/virtual/node-cluster.ts';

const [BACKUP, PREFERRED, LEADER] = [A, B, C];
const MEMBERS: readonly Member[] = [BACKUP, PREFERRED, LEADER].map((ip, at) => ({ ip, priority: at + 1 }));

function nodes(registry: boolean, options: { logger?: Logger } = {}) {
  const cluster = new NodeCluster(MEMBERS, { random: smallNumbers(), registry, ...options });
  const node = (ip: string) => cluster.node(ip);
  return { cluster, elector: node, service: node };
}

function groups(options: { logger?: Logger } = {}) {
  const cluster = new HostCluster(MEMBERS, { groups: 1, balance: false, ...options });
  return {
    cluster,
    elector: (ip: string) => cluster.group(ip),
    service: (ip: string) => cluster.site(ip).raft,
  };
}

type Setup = ReturnType<typeof nodes> | ReturnType<typeof groups>;

/** Returns the recipients of the transfers that were sent after the first `skip` requests. */
const transferTargets = ({ cluster }: Pick<Setup, 'cluster'>, skip: number) =>
  cluster.network.sent
    .slice(skip)
    .filter(({ request }) => JSON.stringify(request).includes('"type":"transfer"'))
    .map(({ to }) => to);

/** Elects `LEADER`, and returns just after both followers have acknowledged a heartbeat. */
async function start<Kind extends Setup>(setup: Kind) {
  const { cluster, elector } = setup;
  await cluster.elect();
  await cluster.advance(2 * L);
  expect(elector(LEADER).isLeader()).toBe(true);
  const heartbeat = async (): Promise<void> => {
    const count = cluster.network.sent.length;
    await cluster.until(() => cluster.network.sent.length > count);
    await cluster.advance(H / 10);
  };
  await heartbeat();
  /** Returns the node that leads long before any election timeout. */
  const successor = async (): Promise<string | undefined> => {
    await cluster.advance(H);
    return [BACKUP, PREFERRED].find((ip) => elector(ip).isLeader());
  };
  return { ...setup, heartbeat, successor };
}

describe.each([
  ['node', () => nodes(false)],
  ['node with a registry', () => nodes(true)],
  ['group', groups],
])('the successor of a %s', (_kind, create) => {
  describe.each([
    ['stop()', ({ service }: Setup) => service(LEADER).stop()],
    ['resign()', ({ elector }: Setup) => elector(LEADER).resign()],
  ])('after %s', (_call, handOver) => {
    test.each([
      [0, PREFERRED],
      [1, PREFERRED],
      [2, BACKUP],
    ])('is, if the preferred voter has missed %i heartbeats, %s', async (missed, expected) => {
      const setup = await start(create());
      const heal = setup.cluster.network.treat((_from, to) => (to === PREFERRED ? LOSE : null));
      for (let count = 0; count < missed; count++) await setup.heartbeat();
      heal();
      void handOver(setup);
      expect(await setup.successor()).toBe(expected);
    });

    test.each([H, 1_000])('is not a preferred voter that stopped %i ms earlier', async (ms) => {
      const setup = await start(create());
      void setup.service(PREFERRED).stop();
      await setup.cluster.advance(ms);
      const asked = setup.cluster.network.sent.length;
      void handOver(setup);
      await setup.cluster.advance(H / 10);
      expect(transferTargets(setup, asked)).toEqual([BACKUP]);
    });

    test('is the preferred voter again once it has acknowledged a heartbeat after a failure', async () => {
      const setup = await start(create());
      const refuse = { does: 'reject', cause: new Error('ECONNRESET') } as const;
      const heal = setup.cluster.network.treat((_from, to) => (to === PREFERRED ? refuse : null));
      await setup.heartbeat();
      heal();
      await setup.heartbeat();
      void handOver(setup);
      expect(await setup.successor()).toBe(PREFERRED);
    });
  });

  test('is the voter that resign() names, whatever its priority', async () => {
    const { elector, successor } = await start(create());
    void elector(LEADER).resign(BACKUP);
    expect(await successor()).toBe(BACKUP);
  });

  test('is the voter that led least recently if a job has failed', async () => {
    const { cluster, elector, successor } = await start(create());
    giveJobs([LEADER, PREFERRED, BACKUP].map((ip) => elector(ip)));
    for (const [from, to] of [
      [LEADER, PREFERRED],
      [PREFERRED, LEADER],
    ] as const) {
      void elector(from).resign(to);
      await cluster.advance(L);
    }
    elector(LEADER)
      .whileLeader(() => Promise.reject(new Error('the database is down')), { retry: false })
      .catch(() => {});
    expect(await successor()).toBe(BACKUP);
  });

  /** Lets a job fail once on `PREFERRED`, and gives leadership back to `LEADER`. */
  async function afterFailedJob(retry: boolean) {
    const setup = await start(create());
    const { cluster, elector } = setup;
    giveJobs([LEADER, BACKUP].map((ip) => elector(ip)));
    const job = vi.fn().mockRejectedValueOnce(new Error('no database'));
    elector(PREFERRED)
      .whileLeader(job, { retry })
      .catch(() => {});
    void elector(LEADER).resign();
    await cluster.advance(2 * L);
    if (elector(BACKUP).isLeader()) void elector(BACKUP).resign(LEADER);
    await cluster.advance(L / 2);
    expect(elector(LEADER).isLeader()).toBe(true);
    return setup;
  }

  describe.each([false, true])('(retry: %s)', (retry) => {
    test.each([
      ['stop()', ({ service }: Setup) => service(LEADER).stop()],
      ['resign()', ({ elector }: Setup) => elector(LEADER).resign()],
    ])('is not, after %s, a preferred voter whose job has failed', async (_call, handOver) => {
      const setup = await afterFailedJob(retry);
      const asked = setup.cluster.network.sent.length;
      void handOver(setup);
      await setup.cluster.advance(H / 10);
      expect(transferTargets(setup, asked)).toEqual([BACKUP]);
    });
  });

  test('is a healthy voter even if a job fails before that voter has acknowledged the new leader', async () => {
    const setup = await afterFailedJob(false);
    const { cluster, elector } = setup;
    cluster.network.treat((_from, to) => (to === LEADER ? { does: 'carry', replyMs: H / 2 } : null));
    elector(BACKUP)
      .whileLeader(() => Promise.reject(new Error('no spool')), { retry: false })
      .catch(() => {});
    const asked = cluster.network.sent.length;
    void elector(LEADER).resign();
    await cluster.advance(2 * H);
    expect(transferTargets(setup, asked)).toEqual([BACKUP, LEADER]);
  });

  test('is the preferred voter again once its health shows no fault', async () => {
    const { cluster, elector, successor } = await afterFailedJob(true);
    await cluster.advance(45 * L);
    void elector(LEADER).resign();
    expect(await successor()).toBe(PREFERRED);
  });
});

test('balancing does not return groups to a host that has given them up and gone silent', async () => {
  const cluster = new HostCluster([A, B, C], { groups: 6, heartbeatMs: 4 * H });
  await cluster.spread();
  cluster.network.treat((_from, to) => (cluster.network.serves(to) ? null : LOSE));
  for (let round = 0; round < 4; round++) {
    await cluster.advance(L - (cluster.now % L) + (round * L) / 4);
    await cluster.stop(cluster.site(C));
    const asked = cluster.network.sent.length;
    await cluster.advance(2 * L);
    expect(transferTargets({ cluster }, asked)).not.toContain(C);
    await cluster.spread();
  }
});

describe.each([
  ['node', (logger: Logger) => nodes(false, { logger })],
  ['host', (logger: Logger) => groups({ logger })],
])('a stopping %s', (_kind, create) => {
  test.each([false, true])('logs its transfer only if it fails (fails: %s)', async (fails) => {
    const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    const { cluster, service } = await start(create(logger));
    if (fails) await service(PREFERRED).stop();
    logger.warn.mockClear();
    await cluster.world.settle(service(LEADER).stop(), L);
    const entry = [
      expect.objectContaining({ node: LEADER, event: 'warning', code: 'UNREACHABLE' }),
      expect.stringMatching(/could not transfer leadership (of group g0 )?at shutdown.*b:1/),
    ];
    expect(logger.warn.mock.calls).toEqual(fails ? [entry] : []);
  });
});

test('a host that leaves a group hands it to the preferred host', async () => {
  const { elector, successor } = await start(groups());
  void elector(LEADER).leave();
  expect(await successor()).toBe(PREFERRED);
});

test('a stopping host spreads its groups over the hosts with the highest priority', async () => {
  const members = [1, 2, 2, 3].map((priority, at) => ({ ip: `host-${at}`, priority }));
  const cluster = new HostCluster(members, { groups: 6 });
  await cluster.elect();
  await cluster.advance(10 * L);
  const counts = () => cluster.sites.map(({ raft }) => leads(raft).length);
  expect(counts()).toEqual([0, 0, 0, 6]);
  await cluster.stop(cluster.site('host-3'));
  await cluster.advance(H);
  expect(counts()).toEqual([0, 3, 3, 0]);
});
