import type { WaitOptions } from '../jobs/types.js';
import { checkUnknownOptions } from './unknown-options.js';

/** Returns the signal among the options of `method`, and reports any other option. */
export function signalOf(method: string, options: WaitOptions | undefined): AbortSignal | undefined {
  const { signal, ...unknown } = options ?? {};
  checkUnknownOptions(method, unknown);
  return signal;
}
