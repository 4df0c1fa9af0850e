import { RaftError } from '../core/errors.ts';
import { readRevision } from './data.ts';
import { replyFields } from './error-reply.ts';
import type { StateReply } from './replies.ts';
import { type ReportedHealth, readHealth } from './voting-status.ts';

/** A node's `state` reply. */
export interface View extends Omit<StateReply, 'peers' | 'members' | 'health'> {
  /** The ids in the replying node's member list. */
  readonly members: readonly string[];
  readonly health?: ReportedHealth;
}

const MAX_MEMBERS = 1_000;

/**
 * Decodes a `state` reply.
 * @throws RaftError `UNSUPPORTED`, `BAD_REPLY`, or the error that the node replied with
 */
export function readView(raw: unknown): View {
  const fields = replyFields(raw);
  if (fields.has('groups'))
    throw new RaftError(
      'UNSUPPORTED',
      'this is a RaftHost, where each group has its own leader; check it with `raftbeat state --voters`',
    );
  return {
    ip: fields.ip('ip'),
    state: fields.state('state'),
    term: fields.integer('term'),
    leader: fields.has('leader') ? fields.ip('leader') : null,
    isLeader: fields.boolean('isLeader'),
    rejoining: fields.boolean('rejoining'),
    votes: fields.boolean('votes'),
    ...(fields.has('leaseMs') ? { leaseMs: fields.number('leaseMs', 0, Number.MAX_VALUE) } : {}),
    ...(fields.has('revision') ? { revision: readRevision(fields.object('revision')) } : {}),
    ...(fields.has('health') ? { health: readHealth(fields.object('health')) } : {}),
    members: fields.list('peers', MAX_MEMBERS, (peer) => peer.ip('ip')),
  };
}
