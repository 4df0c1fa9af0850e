import { checkVoters } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { SimRandom } from '../../../../src/testing/sim/random.ts';
import { A, B, C, H, L } from '../../../support/constants.ts';
import { LOSE } from '../../../support/virtual/network.ts';
import { electedCluster, NodeCluster, smallNumbers } from '../../../support/virtual/node-cluster.ts';
import { KINDS, ledByA, PASSED } from './kit.ts';

const [D, E] = ['d:1', 'e:1'];
const CAUSE = 'no route to mqtt://***@broker';
const cannotCall = (ip: string) => `${B} has not been able to call ${ip}: no response from ${ip}: ${CAUSE}`;

describe.each(KINDS)('on %s', (kind) => {
  test('a founder sends nothing extra, and a restarted follower calls each voter once', async () => {
    const { world, network, restart, callsSince } = await ledByA(kind, [B, C, { ip: D, observer: true }]);
    const firstHeartbeat = network.sent.find(({ request }) => request.type.startsWith('beat'))!;
    expect(callsSince(firstHeartbeat.at)).toEqual([]);
    await restart(B);
    await world.advance(3 * L);
    expect(callsSince(firstHeartbeat.at)).toEqual([A, C]);
  });

  test('a follower that cannot send fails the gate until it can, and stays healthy', async () => {
    const { world, network, raft, restart, breakCalls, check } = await ledByA(kind);
    const repair = breakCalls(A, C);
    await restart(B);
    for (const ip of [A, C])
      expect(await check(ip)).toEqual({ ok: false, problems: [cannotCall(A), cannotCall(C)] });
    expect((await check(B)).problems).toContain(`${A}: no response from ${A}: ${CAUSE}`);
    expect(JSON.stringify(await network.receive(B, { type: 'state' }))).toContain(CAUSE);
    expect(raft(B).metrics().health.ok).toBe(true);
    repair();
    await world.advance(L + H);
    expect(await network.receive(B, { type: 'state' })).not.toHaveProperty('unreached');
    expect(await check(A)).toEqual(PASSED);
  });

  test('a follower warns once, after five failed calls to its leader', async () => {
    const { world, restart, breakCalls, warnings, callsSince } = await ledByA(kind);
    const since = world.now;
    breakCalls(A);
    await restart(B);
    await world.until(() => warnings.length > 0, 4 * L);
    expect(callsSince(since)).toEqual([A, C, A, A, A, A]);
    expect(world.now - since).toBeGreaterThanOrEqual(4 * L);
    await world.advance(6 * L);
    expect(warnings).toEqual([expect.stringMatching(/^CANNOT_SEND: b:1 .* from a:1 .*no route.*priority 0/)]);
  });

  test('a stop during the fifth call causes no warning', async () => {
    const { world, network, restart, stop, warnings, callsSince } = await ledByA(kind);
    const since = world.now;
    network.treat((from) => (from === B ? LOSE : null));
    await restart(B);
    expect(await world.until(() => callsSince(since).length === 10, 4 * L)).toBe(true);
    await world.advance(H);
    await stop(B);
    expect(warnings).toEqual([]);
  });

  test('a follower that reaches only its leader fails the gate without a warning', async () => {
    const { world, restart, breakCalls, check, warnings } = await ledByA(kind);
    breakCalls(C);
    await restart(B);
    await world.advance(6 * L);
    expect((await check(A)).problems).toEqual([cannotCall(C)]);
    expect(warnings).toEqual([]);
  });

  test('an error reply does not count as an answer', async () => {
    const { network, restart, check } = await ledByA(kind, [B]);
    const reply = { code: 'UNAUTHORIZED', message: 'wrong secret' };
    network.treat((from) => (from === B ? { does: 'answer', reply } : null));
    await restart(B);
    expect((await check(A)).problems).toEqual([`${B} has not been able to call ${A}: wrong secret`]);
  });

  test('a follower is not blamed for a voter that is down', async () => {
    const { restart, stop, check } = await ledByA(kind);
    await stop(C);
    await restart(B);
    expect((await check(A)).problems).toEqual([`${C}: no node is listening at ${C}`, `${C} did not respond`]);
  });

  test.each([
    { others: [B], broken: [], ok: true },
    { others: [B, C, D], broken: [D], ok: false },
    { others: [B, C, D, E], broken: [E], ok: true },
    { others: [B, C, D, E], broken: [D, E], ok: false },
    { others: [{ ip: B, priority: 0 }, C], broken: [A, C], ok: true },
    { others: [{ ip: B, observer: true }, C, D], broken: [A, C], ok: true },
  ])('with $others, failing calls to $broken give ok: $ok', async ({ others, broken, ok }) => {
    const { restart, breakCalls, check } = await ledByA(kind, others);
    breakCalls(...broken);
    await restart(B);
    expect(await check(A)).toMatchObject({ ok });
  });
});

test('a promotion starts the check, which fails the gate before the first call has timed out', async () => {
  const cluster = new NodeCluster([A, C, { ip: B, observer: true }], {
    registry: true,
    random: smallNumbers(),
  });
  const { leader } = await cluster.elect();
  await cluster.advance(L);
  cluster.network.treat((from, to) => (from === B && to === C ? LOSE : null));
  await cluster.settle(leader.node.promote(B));
  await cluster.advance(H);
  const { problems } = await cluster.settle(checkVoters(leader.node));
  expect(problems).toEqual([`${B} has not been able to call ${C}: no reply yet`]);
  // A request without an id would be taken for the receiver's own probe.
  expect(cluster.sent(B, 'peer')[0]?.request).toHaveProperty('id');
});

test('under the Nacos rules, a follower calls no peer', async () => {
  const random = new SimRandom(1, 'nacos');
  const { cluster, followers } = await electedCluster({ rules: 'nacos', random: () => random.next() });
  await cluster.advance(2 * L);
  expect(followers.flatMap(({ ip }) => cluster.sent(ip, 'peer'))).toEqual([]);
});
