import { expect, onTestFinished, test, vi } from 'vitest';
import { declareOpen, isOpen } from '../../../src/runtime/open-endpoints.ts';
import { A } from '../../support/constants.ts';

test('a node no longer counts as unauthenticated once its open transport has stopped', () => {
  // Replace the set that all copies of the package share, so that a failure cannot affect other tests.
  vi.stubGlobal(Symbol.for('raftbeat: open endpoints'), undefined);
  onTestFinished(() => void vi.unstubAllGlobals());
  const undeclare = declareOpen(A);
  const wasOpen = isOpen(A);
  undeclare();
  expect([wasOpen, isOpen(A)]).toEqual([true, false]);
});
