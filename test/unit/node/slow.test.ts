import { expect, test } from 'vitest';
import { A, B, C, forbidUnhandledRejections, L, Lab } from './virtual.js';

forbidUnhandledRejections();

test.each([150, 250, 350, 450])(
  'elects a stable leader when replies take %i ms instead of the expected 100',
  async (replyMs) => {
    let draw = 1;
    const random = (): number => {
      draw = (draw * 16_807) % 2_147_483_647;
      return draw / 2_147_483_647;
    };
    const lab = new Lab([A, B, C, 'd:1', 'e:1'], { random });
    lab.network.treat(() => ({ does: 'carry', replyMs }));
    await lab.start();
    await lab.until(() => lab.leaders.length === 1, 20 * L);
    const { leaders } = lab;
    await lab.advance(20 * L);
    expect(lab.leaders).toEqual(leaders);
  },
);
