import { RaftError } from '../core/errors.ts';
import { isSameNodeId } from '../core/node-id.ts';
import type { StoredState } from '../core/outputs.ts';

/** Checks that the store at `path` belongs to the node `ip`. @throws RaftError `STORE_MISMATCH` */
export function checkOwner(path: string, owner: string, ip: string): void {
  if (isSameNodeId(owner, ip)) return;
  const remedy = 'check the store path and the `ip` option';
  throw new RaftError('STORE_MISMATCH', `${path} belongs to "${owner}", not to "${ip}": ${remedy}`, {
    ip: owner,
  });
}

export function isStoredState(value: Partial<StoredState>): value is StoredState {
  const { term, voteFor, promisedMs, learner } = value;
  return (
    Number.isSafeInteger(term) &&
    Number(term) >= 0 &&
    (voteFor === null || typeof voteFor === 'string') &&
    Number.isFinite(promisedMs) &&
    Number(promisedMs) >= 0 &&
    (learner === undefined || Number.isSafeInteger(learner))
  );
}

export function stateOf({ term, voteFor, promisedMs, learner }: StoredState): StoredState {
  return { term, voteFor, promisedMs, ...(learner === undefined ? {} : { learner }) };
}
