import { RaftCore } from '../../../src/core/core.ts';
import { type Plant, wrong } from './wrong.ts';

/** The only voter ignores the promise in its store. */
export const LONE_VOTER_SKIPS_WAIT: Plant = wrong(RaftCore, 'tick', function (right, now) {
  if (this.peers.isAlone) this.state.durable = { ...this.state.durable, promisedMs: 0 };
  right(now);
});
