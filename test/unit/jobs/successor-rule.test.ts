// Crosses every way of giving up leadership with every condition of the peer that would normally take over.
import type { Elector, RaftNode } from 'raftbeat';
import type { RaftGroup } from 'raftbeat/host';
import { describe, expect, test } from 'vitest';
import { H, L } from '../../support/constants.ts';
import { giveJobs, untilAborted } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';
import { LOSE, type Network } from '../../support/virtual/network.ts';
import { NodeCluster, smallNumbers } from '../../support/virtual/node-cluster.ts';
import { ReplicaCluster } from '../../support/virtual/replica-cluster.ts';

forbidUnhandledRejections();

// With five voters, a quorum needs neither the leader nor the preferred peer.
const [LEADER, PREFERRED, BACKUP, SPARE] = ['leader', 'preferred', 'backup', 'spare'];
const MEMBERS = ['witness', SPARE, BACKUP, LEADER, PREFERRED].map((ip, at) => ({ ip, priority: at }));
const OPTIONS = { handoverMs: H / 10 };
const ignore = (): void => {};
const fail = (): Promise<never> => Promise.reject(new Error('the pool is closed'));

interface Setup {
  readonly elector: (ip: string) => Elector;
  readonly stop: (ip: string) => Promise<void>;
  readonly advance: (ms: number) => Promise<void>;
  /** Makes `ip` the leader, and keeps it so for at least two heartbeats. */
  readonly lead: (ip: string) => Promise<void>;
  /** Delays the replies of the preferred peer. */
  readonly slowDown?: () => void;
  /** Waits for the moment at which a handover favors the preferred peer. */
  readonly untilFavored?: () => Promise<void>;
}

/** Adapts nodes or groups. A stopped peer stays silent, as it does behind a broker. */
async function peers(
  cluster: { network: Network; elect(): Promise<unknown>; advance(ms: number): Promise<void> },
  elector: (ip: string) => RaftNode | RaftGroup,
  stop: Setup['stop'],
): Promise<Setup> {
  const { network } = cluster;
  await cluster.elect();
  network.treat((_from, to) => (network.serves(to) ? null : LOSE));
  return {
    elector,
    stop,
    advance: (ms) => cluster.advance(ms),
    async lead(ip) {
      const leader = MEMBERS.find((member) => elector(member.ip).isLeader())?.ip ?? ip;
      if (leader !== ip) void elector(leader).resign(ip);
      await cluster.advance(3 * H);
    },
    slowDown: () => network.treat((_from, to) => (to === PREFERRED ? { does: 'carry', replyMs: 20 } : null)),
  };
}

function nodes(): Promise<Setup> {
  const cluster = new NodeCluster(MEMBERS, { ...OPTIONS, random: smallNumbers(), registry: true });
  return peers(
    cluster,
    (ip) => cluster.node(ip),
    (ip) => cluster.node(ip).stop(),
  );
}

function groups(balance = false): Promise<Setup> {
  const cluster = new HostCluster(MEMBERS, { ...OPTIONS, groups: 1, balance });
  const all = new Map(MEMBERS.map(({ ip }) => [ip, cluster.group(ip)]));
  return peers(
    cluster,
    (ip) => all.get(ip) as RaftGroup,
    (ip) => cluster.site(ip).raft.stop(),
  );
}

/** Replicas have no order of priority. The preferred one is the one that reaches the record first. */
async function replicas(): Promise<Setup> {
  const cluster = new ReplicaCluster();
  const all = new Map(
    MEMBERS.map(({ ip, priority }) => [
      ip,
      cluster.start({ ...OPTIONS, ...(priority === 0 && { priority }), label: ip, heartbeatMs: H }),
    ]),
  );
  const elector = (ip: string) => (all.get(ip) as ReturnType<typeof cluster.start>).replica;
  const favor = (fast: string): void => {
    for (const [ip, process] of all)
      process.link = (call) => ({ requestMs: ip !== fast && call === 'swap' ? H + 10 : 1 });
  };
  for (const ip of all.keys()) elector(ip).on('error', ignore);
  await cluster.run(2 * L);
  return {
    elector,
    stop: (ip) => elector(ip).stop(),
    advance: (ms) => cluster.run(ms),
    async lead(ip) {
      favor(ip);
      if (!elector(ip).isLeader()) void cluster.leader?.replica.resign();
      await cluster.run(L);
    },
    async untilFavored() {
      let hasPolled = false;
      for (const [ip, process] of all)
        process.link = (call) => {
          hasPolled ||= ip === PREFERRED;
          return { requestMs: (ip === BACKUP || ip === SPARE) && call === 'swap' ? 10 : 1 };
        };
      for (let ms = 0; ms < H && !hasPolled; ms++) await cluster.run(1);
      // Stop just before the next poll.
      await cluster.run(H - 5);
    },
  };
}

const failJob = (retry: boolean) => (setup: Setup) => setup.elector(LEADER).whileLeader(fail, { retry });
const WAYS = {
  'stop()': ({ stop }: Setup) => stop(LEADER),
  'resign()': ({ elector }: Setup) => elector(LEADER).resign(),
  'a failed job': failJob(false),
  'a failed job with retry': failJob(true),
};
const removePeer = ({ elector }: Setup) => (elector(LEADER) as RaftNode).removePeer(LEADER);
const leave = ({ elector }: Setup) => (elector(LEADER) as RaftGroup).leave();

interface Condition {
  readonly name: string;
  readonly takesOver: boolean;
  /** The job that the preferred peer runs while it leads. */
  readonly job?: Parameters<Elector['whileLeader']>;
  /** Runs just before the handover. */
  readonly arrange?: (setup: Setup) => Promise<void>;
}

const CONDITIONS: readonly Condition[] = [
  { name: 'is healthy', takesOver: true, job: [untilAborted] },
  {
    name: 'has just stopped',
    takesOver: false,
    async arrange({ stop, advance }) {
      void stop(PREFERRED);
      await advance(2.1 * H);
    },
  },
  { name: 'has a failed job', takesOver: false, job: [fail, { retry: false }] },
  { name: 'has a failed job with retry', takesOver: false, job: [fail] },
  { name: 'has a hung job', takesOver: false, job: [() => new Promise(ignore)] },
];

/** A node is behind by a write. A group has no data, so only its acknowledgements are late. */
const BEHIND: Condition = {
  name: 'is behind',
  takesOver: true,
  async arrange({ elector, slowDown, advance }) {
    slowDown?.();
    await advance(H);
    void (elector(LEADER) as Partial<RaftNode>).publish?.('checkpoint', 1);
    await advance(5);
  },
};

/** Lets `PREFERRED` and then each of `turns` lead. Returns a list that collects the leaders after those. */
async function prepare(
  setup: Setup,
  { job, arrange }: Condition,
  turns: readonly string[],
): Promise<string[]> {
  const { elector, lead, advance } = setup;
  // A group remembers its former leaders only once it has a job.
  void elector(LEADER).whileLeader(untilAborted);
  giveJobs([PREFERRED, BACKUP, SPARE].map(elector));
  await advance(H);
  await lead(PREFERRED);
  await advance(2 * L);
  expect(elector(PREFERRED).isLeader()).toBe(true);
  if (job !== undefined)
    elector(PREFERRED)
      .whileLeader(...job)
      .catch(ignore);
  await advance(5 * H);
  for (const ip of turns) await lead(ip);
  // A job counts as hung after one election timeout.
  await advance(L);
  await arrange?.(setup);
  await setup.untilFavored?.();
  expect(elector(LEADER).isLeader()).toBe(true);
  const leaders: string[] = [];
  for (const { ip } of MEMBERS)
    elector(ip).on('makeLeader', ({ leader }) => void (leader.ip === ip && leaders.push(ip)));
  return leaders;
}

describe.each([
  ['nodes', nodes, { ...WAYS, 'removePeer()': removePeer }, [...CONDITIONS, BEHIND]],
  ['groups', () => groups(), { ...WAYS, 'leave()': leave }, [...CONDITIONS, BEHIND]],
  ['replicas', replicas, WAYS, CONDITIONS],
])('among %s', (_kind, create, ways, conditions) => {
  describe.each(Object.entries(ways))('after %s', (_way, giveUp) => {
    test.each(sweepOr(conditions, conditions.slice(-2)))(
      'a preferred peer that $name takes over: $takesOver',
      async (condition) => {
        const setup = await create();
        const leaders = await prepare(setup, condition, [BACKUP, SPARE, LEADER]);
        giveUp(setup).catch(ignore);
        // This is too short for an election.
        await setup.advance(0.7 * L);
        expect(leaders).toEqual([condition.takesOver ? PREFERRED : expect.stringMatching(/backup|spare/)]);
      },
    );
  });
});

test.each([...CONDITIONS, BEHIND])(
  'balancing moves a group to a preferred host that $name: $takesOver',
  async (condition) => {
    const setup = await groups(true);
    const leaders = await prepare(setup, condition, [LEADER]);
    await setup.advance(5 * L);
    expect(leaders).toEqual(condition.takesOver ? [PREFERRED] : []);
  },
);
