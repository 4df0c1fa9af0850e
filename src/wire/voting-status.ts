import type { Member } from '../core/membership.js';
import type { Revision } from '../core/revision.js';
import { readRevision } from './data.js';
import { replyFields } from './error-reply.js';
import type { Fields } from './fields.js';
import { type GroupReport, readGroupReport } from './group-report.js';
import type { EventLoopDelay, Health } from './metrics-reply.js';

const MAX_MEMBERS = 10_000;
const MAX_TEXT = 100_000;

/** The health that another process reports. Older versions send only `ok` and `text`. */
export type ReportedHealth = Pick<Health, 'ok' | 'text'> & Partial<Health>;

/**
 * What the `state` reply of a node or host says about its ability to vote. A field that the reply did not
 * contain is null.
 */
export interface VotingStatus {
  readonly ip: string;
  readonly isHost: boolean;
  /** The number of open groups. This count and the next two are 0 unless a host reports them. */
  readonly groups: number;
  /** The number of groups that the host leads. */
  readonly leads: number;
  /** The number of groups without a leader. */
  readonly leaderless: number;
  readonly groupReport: GroupReport | null;
  readonly leader: string | null;
  readonly rejoining: boolean;
  readonly votes: boolean | null;
  readonly isLearner: boolean | null;
  readonly startupWaitMs: number;
  readonly revision: Revision | null;
  readonly memberIds: readonly string[] | null;
  /** The members with their roles, which older versions do not send. */
  readonly members: readonly Required<Member>[] | null;
  readonly health: ReportedHealth | null;
  /** Empty for a version that does not report them. */
  readonly jobFaults: readonly ReportedFault[];
  /** Empty once the node has shown that it can call its peers, and for a version that does not check. */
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
  const members = fields.has('members') ? fields.list('members', MAX_MEMBERS, readMember) : null;
  const peerIds = fields.has('peers') ? fields.list('peers', MAX_MEMBERS, (peer) => peer.ip('ip')) : null;
  const count = (name: string): number => (fields.has(name) ? fields.integer(name) : 0);
  return {
    ip: fields.ip('ip'),
    isHost: fields.has('groups'),
    groups: count('groups'),
    leads: count('leads'),
    leaderless: count('leaderless'),
    groupReport: fields.has('groupReport') ? readGroupReport(fields.object('groupReport')) : null,
    leader: fields.has('leader') ? fields.ip('leader') : null,
    rejoining: fields.has('rejoining') && fields.boolean('rejoining'),
    votes: fields.has('votes') ? fields.boolean('votes') : null,
    isLearner: fields.has('isLearner') ? fields.boolean('isLearner') : null,
    startupWaitMs: fields.has('startupWaitMs') ? fields.integer('startupWaitMs') : 0,
    revision: fields.has('revision') ? readRevision(fields.object('revision')) : null,
    memberIds: members?.map(({ ip }) => ip) ?? peerIds,
    members,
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
  const summary = { ok: fields.boolean('ok'), text: fields.text('text', MAX_TEXT) };
  if (!fields.has('missing')) return summary;
  return {
    ...summary,
    failuresTolerated: fields.has('failuresTolerated') ? fields.integer('failuresTolerated') : null,
    missing: fields.texts('missing', MAX_MEMBERS, MAX_TEXT),
    nonVoting: fields.texts('nonVoting', MAX_MEMBERS, MAX_TEXT),
    eventLoopDelay: fields.has('eventLoopDelay') ? readDelay(fields.object('eventLoopDelay')) : null,
  };
}

function readMember(fields: Fields): Required<Member> {
  return { ip: fields.ip('ip'), priority: fields.integer('priority'), observer: fields.boolean('observer') };
}

function readDelay(fields: Fields): EventLoopDelay {
  return { delayMs: fields.integer('delayMs'), suggestedTimeoutMs: fields.integer('suggestedTimeoutMs') };
}
