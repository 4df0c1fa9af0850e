import { HiddenGetter } from '../hidden-getter.ts';

/** Set on a listener that only forwards events. It tells whether anything receives them at the moment. */
export const HAS_SUBSCRIBERS: HiddenGetter<boolean> = new HiddenGetter('has subscribers');

/** Whether an event reaches the application. A listener that forwards it to nobody does not count. */
export function isHandled(listeners: readonly unknown[]): boolean {
  return listeners.some((listener) => HAS_SUBSCRIBERS.of(listener) !== false);
}
