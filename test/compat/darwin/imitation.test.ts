import { expect, test } from 'vitest';
import { newOwner } from '../../../src/stores/lock-owner.ts';

test.runIf(process.env['IMITATED_PLATFORM'])('the stores see darwin, and nothing in /proc', async () => {
  expect(process.platform).toBe('darwin');
  expect(await newOwner()).toMatchObject({ start: null, boot: null, namespace: null });
});
