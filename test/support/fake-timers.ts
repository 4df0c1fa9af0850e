import { vi } from 'vitest';
import { cleanups } from './cleanups.ts';

/** Fakes timers for the current test. They are restored after the cleanups that the test registers later. */
export function fakeTimers(options?: Parameters<typeof vi.useFakeTimers>[0]): void {
  vi.useFakeTimers(options);
  cleanups.push(() => vi.useRealTimers());
}
