import { assert } from './errors.ts';
import type { StoredState } from './outputs.ts';
import type { DataChanges } from './registry/datum.ts';
import type { Core } from './state.ts';
// This file decides what must be on disk before a message may leave this node.

/**
 * Queues a save if anything changed. Call it before queueing a message that depends on the change: otherwise
 * a peer that crashes can forget its vote and vote twice in one term (D4).
 */
export function save(core: Core, promisedMs: number = core.state.saving.promisedMs): void {
  const { term, voteFor } = core.self;
  const { saving: last, learnerId } = core.state;
  const data = core.registry === null ? null : core.registry.takeChanges();
  const isSame =
    term === last.term &&
    voteFor === last.voteFor &&
    promisedMs <= last.promisedMs &&
    learnerId === last.learner;
  if (isSame && data === null) return;
  assert(term >= last.term, `a term never decreases: ${last.term}, ${term}`);
  assert(
    term > last.term || last.voteFor === null || voteFor === last.voteFor || core.peers.isNacos,
    'a vote never changes within its term',
  );
  const state = { term, voteFor, promisedMs: Math.max(promisedMs, last.promisedMs) };
  core.state.saving = learnerId === undefined ? state : { ...state, learner: learnerId };
  queueSave(core, data);
}

/**
 * Saves the vote of a new candidate. The only voter campaigns once its promises have ended, so it forgets them,
 * and its next start needs no wait.
 */
export function saveCandidacy(core: Core): void {
  if (core.peers.isAlone) core.state.saving = { ...core.state.saving, promisedMs: 0 };
  save(core);
}

function queueSave(core: Core, data: DataChanges | null): void {
  core.state.openSaves++;
  const state = core.state.saving;
  core.peers.output(data === null ? { type: 'save', state } : { type: 'save', state, data });
}

/**
 * Queues another save if a save is pending, so that the reply is not sent until the state is on disk.
 *
 * Counterexample: node B votes for node A. While B is still saving the vote, A repeats its request and B
 * replies immediately. Node B then crashes, forgets its vote and votes for node C, so the term has two
 * leaders.
 */
export function saveForReply(core: Core): void {
  if (core.state.openSaves > 0 && !core.peers.hasSaveQueued()) queueSave(core, null);
}

export function assertOwnVoteSaved(core: Core): void {
  const { term, voteFor, ip } = core.self;
  assert(
    voteFor === ip && (core.state.durable.term === term || core.peers.isNacos),
    'a leader has saved its own vote',
  );
}

/** Records a completed save. */
export function markDurable(core: Core, state: StoredState): void {
  core.state.durable = state;
  if (core.state.openSaves > 0) core.state.openSaves--;
}
