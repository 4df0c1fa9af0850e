import { expect, test, vi } from 'vitest';
import { RaftController, withoutAdminCommands } from '../../../src/node/controller.ts';
import { A, B } from '../../support/constants.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

test.each([{ type: 'resign' }, { type: 'members' }, { type: 'resign', to: 7, v: 99 }])(
  'withoutAdminCommands rejects %j as unauthorized, even if the command is malformed',
  async (command) => {
    const receive = vi.fn();
    expect(await withoutAdminCommands(receive)(command, 'b')).toMatchObject({ code: 'UNAUTHORIZED' });
    expect(receive).not.toHaveBeenCalled();
  },
);

test.each([{ type: 'beat' }, { type: ['resign'] }, {}, null])(
  'withoutAdminCommands lets a request through if it is not an admin command (request: %j)',
  async (raw) => {
    const receive = vi.fn();
    const gone = new AbortController().signal;
    await withoutAdminCommands(receive)(raw, 'b', gone);
    expect(receive).toHaveBeenCalledWith(raw, 'b', gone);
  },
);

test.each([
  ['addPeer', { priority: 0 }, ['b', { priority: 0 }], { priority: 0 }],
  ['addPeer', {}, ['b'], {}],
  ['promote', { priority: 0 }, ['b'], {}],
] as const)(
  'a members command passes on and repeats a priority only if it adds a node (command: %s %j)',
  async (action, fields, args, repeated) => {
    const changes = { addPeer: vi.fn(), promote: vi.fn(), removePeer: vi.fn() };
    const controller = new RaftController(vi.fn(), undefined, null, null, changes);
    const reply = await controller.receive({ type: 'members', action, ip: 'b', ...fields });
    expect(reply).toEqual({ changed: true, ...repeated });
    expect(changes[action].mock.calls).toEqual([args]);
  },
);

test('a node without a registry rejects a members command, and names the missing option', async () => {
  const cluster = new NodeCluster([A]);
  await cluster.elect();
  expect(await cluster.network.receive(A, { type: 'members', action: 'addPeer', ip: B })).toMatchObject({
    code: 'UNSUPPORTED',
    message: expect.stringContaining('the registry option'),
  });
});
