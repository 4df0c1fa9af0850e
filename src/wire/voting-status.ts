import type { Member } from '../core/membership.ts';
import type { Revision } from '../core/revision.ts';
import { readRevision } from './data.ts';
import { replyFields } from './error-reply.ts';
import type { Fields } from './fields.ts';
import { type GroupReport, readGroupReport } from './group-report.ts';
import type { EventLoopDelay, Health } from './metrics-reply.ts';

const MAX_MEMBERS = 10_000;
const MAX_TEXT = 100_000;

/** A field that health carries outside its public type, so that a transport with a schema need not carry it. */
export interface Yielding {
  /** The leader of another member list, while it keeps this voter out of elections. */
  readonly unlistedLeader?: string;
}

/** The health that another process reports, without its job faults. */
export type ReportedHealth = Yielding &
  Pick<Health, 'ok' | 'text' | 'failuresTolerated' | 'missing' | 'nonVoting' | 'eventLoopDelay'>;

/** What the `state` reply of a node or host says about its ability to vote. */
export interface VotingStatus {
  readonly ip: string;
  readonly isHost: boolean;
  /** The number of open groups. This count and the next two are 0 for a node. */
  readonly groups: number;
  /** The number of groups that the host leads. */
  readonly leads: number;
  /** The number of groups without a leader. */
  readonly leaderless: number;
  /** Null for a node. */
  readonly groupReport: GroupReport | null;
  readonly leader: string | null;
  readonly rejoining: boolean;
  /** Null for a host. */
  readonly votes: boolean | null;
  /** Null without a registry. */
  readonly isLearner: boolean | null;
  readonly startupWaitMs: number;
  readonly revision: Revision | null;
  readonly members: readonly Required<Member>[];
  /** Null for a bare `RaftController`. */
  readonly health: ReportedHealth | null;
  readonly jobFaults: readonly ReportedFault[];
  /** Empty once the node has shown that it can call its peers. */
  readonly unreached: readonly Unreached[];
}

/** A voter that has not answered a follower since that follower started. */
export interface Unreached {
  readonly ip: string;
  readonly reason: string;
}

/** An entry of `health.jobFaults`, without its redacted message. */
export interface ReportedFault {
  readonly state: string;
  readonly schedule?: string;
  readonly job?: string;
  readonly group?: string;
}

/**
 * Extracts the voting status from a `state` reply.
 * @throws RaftError with the code of an error reply, or `BAD_REPLY` if the reply is invalid
 */
export function decodeVotingStatus(raw: unknown): VotingStatus {
  const fields = replyFields(raw);
  const isHost = fields.has('groups');
  const count = (name: string): number => (isHost ? fields.integer(name) : 0);
  return {
    ip: fields.ip('ip'),
    isHost,
    groups: count('groups'),
    leads: count('leads'),
    leaderless: count('leaderless'),
    groupReport: isHost ? readGroupReport(fields.object('groupReport')) : null,
    leader: fields.has('leader') ? fields.ip('leader') : null,
    rejoining: fields.boolean('rejoining'),
    votes: isHost ? null : fields.boolean('votes'),
    isLearner: fields.has('isLearner') ? fields.boolean('isLearner') : null,
    startupWaitMs: fields.has('startupWaitMs') ? fields.integer('startupWaitMs') : 0,
    revision: fields.has('revision') ? readRevision(fields.object('revision')) : null,
    members: fields.list('members', MAX_MEMBERS, readMember),
    health: fields.has('health') ? readHealth(fields.object('health')) : null,
    jobFaults: fields.has('health') ? readFaults(fields.object('health')) : [],
    unreached: fields.has('unreached') ? fields.list('unreached', MAX_MEMBERS, readUnreached) : [],
  };
}

function readUnreached(fields: Fields): Unreached {
  return { ip: fields.ip('ip'), reason: fields.text('reason', MAX_TEXT) };
}

function readFaults(health: Fields): readonly ReportedFault[] {
  if (!health.has('jobFaults')) return [];
  return health.list('jobFaults', Number.MAX_SAFE_INTEGER, (fault) => ({
    state: fault.text('state', MAX_TEXT),
    ...(fault.has('schedule') && { schedule: fault.text('schedule', MAX_TEXT) }),
    ...(fault.has('job') && { job: fault.text('job', MAX_TEXT) }),
    ...(fault.has('group') && { group: fault.text('group', MAX_TEXT) }),
  }));
}

export function readHealth(fields: Fields): ReportedHealth {
  return {
    ok: fields.boolean('ok'),
    text: fields.text('text', MAX_TEXT),
    failuresTolerated: fields.has('failuresTolerated') ? fields.integer('failuresTolerated') : null,
    missing: fields.texts('missing', MAX_MEMBERS, MAX_TEXT),
    nonVoting: fields.texts('nonVoting', MAX_MEMBERS, MAX_TEXT),
    ...(fields.has('unlistedLeader') && { unlistedLeader: fields.ip('unlistedLeader') }),
    eventLoopDelay: fields.has('eventLoopDelay') ? readDelay(fields.object('eventLoopDelay')) : null,
  };
}

function readMember(fields: Fields): Required<Member> {
  return { ip: fields.ip('ip'), priority: fields.integer('priority'), observer: fields.boolean('observer') };
}

function readDelay(fields: Fields): EventLoopDelay {
  return { delayMs: fields.integer('delayMs'), suggestedTimeoutMs: fields.integer('suggestedTimeoutMs') };
}
