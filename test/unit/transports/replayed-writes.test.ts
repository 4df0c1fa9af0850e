// A proxy may send a request again after it has lost the reply. The replay check then rejects the copy.
import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test, vi } from 'vitest';
import { readAddress } from '../../../src/cli/address.ts';
import { sendAdminCommand } from '../../../src/cli/client.ts';
import { askNode } from '../../../src/cli/schedules/node-client.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { cleanups, rejection, SECRET, serve, state } from '../../support/transports/http.ts';
import { replayingPair, replayingProxy, restartLater } from '../../support/transports/replaying-proxy.ts';

test('a write whose copy is rejected as a replay has an unknown outcome', async () => {
  const { clock, leader, follower } = await replayingPair();
  expect(await rejection(clock.during(follower.publish('key', 'value')))).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: { code: 'UNAUTHORIZED', message: expect.stringContaining('already used') },
  });
  expect(leader.getDatum('key')?.value).toBe('value');
});

test('a membership change whose copy is rejected as a replay has an unknown outcome', async () => {
  const { clock, leader, follower } = await replayingPair();
  const added = await freeAddress();
  const transport = new HttpTransport({ secret: SECRET });
  const joining = new RaftNode({ ip: added, members: [], clock, registry: true, transport });
  cleanups.push(() => clock.during(joining.stop()));
  await joining.start();
  expect((await rejection(clock.during(follower.addPeer(added)))).code).toBe('OUTCOME_UNKNOWN');
  expect(leader.members.map(({ ip }) => ip)).toContain(added);
});

test('a write whose copy reaches a restarted leader has an unknown outcome', async () => {
  const { clock, follower } = await replayingPair(restartLater);
  expect(await rejection(clock.during(follower.publish('key', 'value')))).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: { code: 'UNAUTHORIZED', message: expect.stringContaining('before this node started') },
  });
});

test('a write that is rejected for clock skew stays UNAUTHORIZED', async () => {
  const { clock, follower } = await replayingPair(() =>
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 60_000),
  );
  expect(await rejection(clock.during(follower.publish('key', 'value')))).toMatchObject({
    code: 'UNAUTHORIZED',
    message: expect.stringContaining('synchronize the clocks'),
  });
});

test('the command line says that a command whose copy was rejected may take effect', async () => {
  const ip = await freeAddress();
  await serve({ secret: SECRET }, async () => ({ ...state(null), ip }), ip);
  const proxy = await replayingProxy(ip, /\/(resign|schedules)$/);
  const options = { secret: [SECRET], timeoutMs: PATIENCE_MS, tls: {} };
  const mayTakeEffect = {
    code: 'UNAUTHORIZED',
    message: expect.stringMatching(/already used; the (command|action) may still take effect/),
  };
  const resign = sendAdminCommand(readAddress(proxy), options, ip, { type: 'resign' });
  expect(await rejection(resign)).toMatchObject(mayTakeEffect);
  const run = askNode(proxy, options, { type: 'schedules', action: 'runNow', schedule: 'report' });
  expect(await rejection(run)).toMatchObject(mayTakeEffect);
});
