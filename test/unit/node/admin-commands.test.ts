import { expect, test, vi } from 'vitest';
import { withoutAdminCommands } from '../../../src/node/controller.js';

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
