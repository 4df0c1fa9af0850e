import { sweepOr } from '../sweeps.ts';
import { KINDS, type Kind } from './service.ts';

/**
 * Returns every kind in the `sweeps` part, and only `sample` in `npm test`. Vary the sample between files, so
 * that `npm test` covers all kinds.
 */
export function kindsOr(...sample: readonly Kind[]): readonly Kind[] {
  return sweepOr<readonly Kind[]>(KINDS, sample);
}
