import { checkVoters } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { Deployment } from '../../support/virtual/deployment.ts';

const X = 'x:1';
const ALL = [A, B, C];

const explanation = (ip: string): string =>
  `${ip} neither leads nor votes while it gets heartbeats from ${X}, a leader that is not in its member list. ` +
  `Give all members the same list, and stop ${X} if you have removed it. If ${X} belongs to another cluster, remove ${ip} from that cluster's list`;

describe.each(['node', 'group'] as const)('with a static member list, a %s', (kind) => {
  async function running(members: readonly string[]) {
    const cluster = new Deployment({ members }, kind).keepStores();
    await cluster.start(members);
    const leader = await cluster.leader();
    await cluster.world.advance(2 * L);
    const [follower = '', other = ''] = members.filter((ip) => ip !== leader);
    return { cluster, leader, follower, other };
  }

  /** Starts a second cluster whose leader sends heartbeats to `ips`. */
  async function listByMistake(cluster: Deployment, ...ips: readonly string[]): Promise<void> {
    await cluster.start([X], { members: [X, ...ips.map((ip) => ({ ip, observer: true }))] });
    await cluster.world.advance(5 * H);
  }

  test("that becomes the only voter waits for its former leader's lease, and only once", async () => {
    const { cluster, leader, follower } = await running([A, B]);
    cluster.network.isolate(leader);
    await cluster.start([follower], { members: [follower] });
    expect(cluster.health(follower).text).toContain('is in its startup wait');
    await cluster.until(() => cluster.peer(follower).isLeader(), L);
    expect(cluster.leaders).toEqual([follower]);

    await cluster.start([follower], { members: [follower] });
    await cluster.until(() => cluster.peer(follower).isLeader(), 1);
    expect(await cluster.settle(checkVoters(cluster.node(follower)))).toMatchObject({ ok: true });
  });

  test('that shrinks its list in steps leads only after the others have stopped', async () => {
    const { cluster, leader, follower, other } = await running(ALL);
    for (const members of [[follower, leader], [follower]]) {
      await cluster.start([follower], { members });
      expect(await cluster.world.until(() => cluster.leaders.length > 1, 5 * L)).toBe(false);
    }
    for (const ip of [other, leader]) await cluster.stop(ip);
    await cluster.until(() => cluster.peer(follower).isLeader(), L + H);
  });

  test('that another cluster lists aborts its job, names that leader, and leads again afterwards', async () => {
    const { cluster } = await running([A]);
    const signals: AbortSignal[] = [];
    void cluster.peer(A).whileLeader(({ signal }) => void signals.push(signal));
    await listByMistake(cluster, A);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    expect(cluster.messages(A, 'STRANGER')).toEqual([
      `${explanation(A)}. ${X} lists ${X}, ${A}; this node lists ${A}`,
    ]);
    await cluster.world.advance(6 * L);
    expect(cluster.leaders).toEqual([X]);
    expect(cluster.health(A)).toMatchObject({ ok: false, nonVoting: [A] });
    expect(cluster.messages(A, 'NO_LEADER')).toEqual([
      expect.stringContaining(`. The member lists differ. ${explanation(A)}`),
    ]);
    await expect(cluster.settle(cluster.peer(A).resign())).rejects.toMatchObject({ code: 'NOT_LEADER' });

    await cluster.stop(X);
    await cluster.until(() => cluster.peer(A).isLeader(), L + H);
    await cluster.world.advance(H);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
    expect(cluster.health(A)).toMatchObject({ ok: true, nonVoting: [] });
  });

  test('that does not list a new node yet advises finishing the change', async () => {
    const { cluster, follower } = await running(ALL);
    await cluster.start([X], { members: [...ALL, X] });
    await cluster.world.advance(20 * L);
    expect(cluster.messages(follower, 'STRANGER')).toEqual([
      expect.stringMatching(
        /^x:1 is sending .*\. If you are adding it, or it belongs to this cluster, give all members the same list\. Otherwise, stop it$/,
      ),
    ]);
  });

  test('that yields still waits after a restart', async () => {
    const { cluster } = await running([A]);
    await listByMistake(cluster, A);
    await cluster.start([A]);
    expect(await cluster.world.until(() => cluster.peer(A).isLeader(), 3 * L)).toBe(false);
  });

  test('that yields as a follower fails the deploy gate of its peers', async () => {
    const { cluster, leader, follower } = await running(ALL);
    await listByMistake(cluster, follower);
    expect(cluster.peer(follower).leader?.ip).toBe(leader);
    expect(cluster.health(follower)).toMatchObject({ ok: false, nonVoting: [follower] });
    expect(cluster.health(follower).text).toContain(explanation(follower));
    const { problems } = await cluster.settle(checkVoters(cluster.node(leader)));
    expect(problems).toEqual([explanation(follower)]);
  });

  test('whose peers yield names their leader, and advises no recovery', async () => {
    const { cluster, leader, follower, other } = await running(ALL);
    await listByMistake(cluster, leader);
    await cluster.stop(other);
    await cluster.world.advance(5 * L);
    const { text } = cluster.health(follower);
    expect(text).toContain('No quorum: 1 of 3 voters can vote');
    expect(text).toContain(explanation(leader));
    expect(text).not.toMatch(/recover/i);
  });

  test('does not yield to copies of an old heartbeat', async () => {
    const { cluster } = await running([A]);
    await listByMistake(cluster, A);
    const last = cluster.network.sent.findLast(({ from }) => from === X)?.request;
    await cluster.stop(X);
    for (let copy = 0; copy < 15; copy++) {
      await cluster.network.receive(A, last);
      await cluster.world.advance(H);
    }
    expect(cluster.leaders).toEqual([A]);
  });

  test('that is an observer stays healthy when another cluster lists it', async () => {
    const members = [A, { ip: B, observer: true }];
    const cluster = new Deployment({ members }, kind);
    await cluster.start([A, B]);
    await cluster.leader();
    await listByMistake(cluster, B);
    expect(cluster.health(B).text).not.toContain('neither leads nor votes');
    expect(await cluster.settle(checkVoters(cluster.node(A)))).toMatchObject({ ok: true });
    expect(cluster.messages(B, 'STRANGER')).toEqual([expect.stringContaining('is not a member')]);
  });
});
