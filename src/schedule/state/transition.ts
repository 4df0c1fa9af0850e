import type { Run, State } from './state.ts';

/**
 * A schedule state to store by compare-and-swap. The runner calls `report` and starts the attempt in `claim`
 * only after the write is known to have succeeded.
 */
export interface Transition {
  readonly state: State;
  readonly report?: () => void;
  /** The attempt that this write marks as running, and that this node then starts. */
  readonly claim?: Run;
}
