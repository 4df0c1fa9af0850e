import type { WaitOptions } from '../jobs/types.ts';
import { checkUnknownOptions } from './unknown-options.ts';

/** Returns the signal among the options of `method`. @throws RaftError `BAD_OPTION` for any other option */
export function signalOf(method: string, options: WaitOptions | undefined): AbortSignal | undefined {
  checkUnknownOptions(method, options, ['signal']);
  return options?.signal;
}
