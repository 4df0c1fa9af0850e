import { expect, test } from 'vitest';
import { declareOpen, isOpen } from '../../../src/runtime/open-endpoints.js';

test('a node no longer counts as unauthenticated once its open transport has stopped', () => {
  const undeclare = declareOpen('reopened:1');
  const wasOpen = isOpen('reopened:1');
  undeclare();
  expect([wasOpen, isOpen('reopened:1')]).toEqual([true, false]);
});
