import { expect, test, vi } from 'vitest';
import { Leadership } from '../../../../src/runtime/jobs/lease-signal.js';

test('a signal aborts once where abort() itself reads signal.aborted, as on Deno', () => {
  const { abort } = AbortController.prototype;
  vi.spyOn(AbortController.prototype, 'abort').mockImplementation(function (this: AbortController, reason) {
    if (!this.signal.aborted) abort.call(this, reason);
  });
  const leadership: Leadership = new Leadership(7, () => leadership.end());
  const listener = vi.fn();
  leadership.signal.addEventListener('abort', listener);
  expect(leadership.signal.aborted).toBe(true);
  expect(leadership.signal.reason).toMatchObject({ code: 'NOT_LEADER', term: 7 });
  expect(listener).toHaveBeenCalledOnce();
});
