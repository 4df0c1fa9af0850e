import { expect, test, vi } from 'vitest';
import { withoutAdminCommands } from '../../../src/node/controller.js';

test.each([{ type: 'resign' }, { type: 'members' }, { type: 'resign', to: 7, v: 99 }])(
  'A sender without permission is refused the order %j, well formed or not',
  async (order) => {
    const receive = vi.fn();
    expect(await withoutAdminCommands(receive)(order, 'b')).toMatchObject({ code: 'UNAUTHORIZED' });
    expect(receive).not.toHaveBeenCalled();
  },
);

test.each([{ type: 'beat' }, { type: ['resign'] }, {}, null])(
  '%j is no order, and is passed on',
  async (raw) => {
    const receive = vi.fn();
    const gone = new AbortController().signal;
    await withoutAdminCommands(receive)(raw, 'b', gone);
    expect(receive).toHaveBeenCalledWith(raw, 'b', gone);
  },
);
