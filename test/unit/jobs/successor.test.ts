import type { Member } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.js';
import { HostCluster, leads } from '../../support/virtual/host-cluster.js';
import { LOSE } from '../../support/virtual/network.js';
import { NodeCluster, smallNumbers } from '../../support/virtual/node-cluster.js';

const [BACKUP, PREFERRED, LEADER] = [A, B, C];
const MEMBERS: readonly Member[] = [BACKUP, PREFERRED, LEADER].map((ip, at) => ({ ip, priority: at + 1 }));

function nodes(registry: boolean) {
  const cluster = new NodeCluster(MEMBERS, { random: smallNumbers(), registry });
  const node = (ip: string) => cluster.node(ip);
  return { cluster, elector: node, service: node };
}

function groups() {
  const cluster = new HostCluster(MEMBERS, { groups: 1, balance: false });
  return {
    cluster,
    elector: (ip: string) => cluster.group(ip),
    service: (ip: string) => cluster.site(ip).raft,
  };
}

type Setup = ReturnType<typeof nodes> | ReturnType<typeof groups>;

/** Returns the recipients of the transfers that were sent after the first `skip` requests. */
const transferTargets = ({ cluster }: Setup, skip: number) =>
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
    for (const [from, to] of [
      [LEADER, PREFERRED],
      [PREFERRED, LEADER],
    ] as const) {
      void elector(from).resign(to);
      await cluster.advance(L);
    }
    elector(LEADER)
      .whileLeader(() => Promise.reject(new Error('the database is down')))
      .catch(() => {});
    expect(await successor()).toBe(BACKUP);
  });

  /** Lets a job fail once on `PREFERRED`, and gives leadership back to `LEADER`. */
  async function afterFailedJob(retry: boolean) {
    const setup = await start(create());
    const { cluster, elector } = setup;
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

  test('is the preferred voter again once its health shows no fault', async () => {
    const { cluster, elector, successor } = await afterFailedJob(true);
    await cluster.advance(45 * L);
    void elector(LEADER).resign();
    expect(await successor()).toBe(PREFERRED);
  });
});

test('a preferred voter that lacks the last batch is not the successor', async () => {
  const { cluster, elector, successor } = await start(nodes(true));
  const heal = cluster.network.treat((_from, to) => (to === PREFERRED ? LOSE : null));
  await cluster.settle(elector(LEADER).publish('key', 1));
  heal();
  void elector(LEADER).resign();
  expect(await successor()).toBe(BACKUP);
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
