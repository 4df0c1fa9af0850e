import { RaftError, shortText } from '../core/errors.ts';
import type {
  Beat,
  BeatReply,
  Draft,
  GroupRequest,
  GroupRequests,
  MembersRequest,
  PeerReply,
  RaftRequest,
  Vote,
  VoteReply,
} from '../core/messages.ts';
import { MAX_MS } from '../core/timing.ts';
import {
  MAX_ITEMS,
  MAX_KEY_LENGTH,
  readBeatData,
  readDataReply,
  readFounder,
  readListedKey,
  readMember,
  readPriority,
  readRevision,
  readWrites,
} from './data.ts';
import { replyFields } from './error-reply.ts';
import { Fields, readPeer } from './fields.ts';
import { MAX_GROUP_REQUESTS, readBeats } from './groups.ts';
import { MAX_DATUMS, readDatumKey, readNacosRequest } from './nacos.ts';
import type { HoldReply } from './replies.ts';

/**
 * The message format version, sent as `v` in requests (1 if absent). A reply uses the format of its request.
 *
 * Raise the version only for a change that older nodes would misread. Older nodes already ignore unknown
 * fields and reject unknown request types. They also reject a newer format, so the sender can fall back to an
 * older format.
 */
export const MESSAGE_FORMAT = 1;

const MAX_TYPE_LENGTH = 20;

type RequestOf<Type> = Extract<RaftRequest, { readonly type: Type }>;

/**
 * Validates an untrusted request.
 *
 * @throws RaftError `BAD_REQUEST` naming the invalid field, or `UNSUPPORTED` for an unknown type or a newer
 *   format
 */
export function decodeRequest(raw: unknown): RaftRequest {
  const fields = new Fields(raw, 'request', 'BAD_REQUEST');
  const format = fields.has('v') ? fields.integer('v') : MESSAGE_FORMAT;
  if (format > MESSAGE_FORMAT) throw tooNew(format);
  const type = fields.text('type', MAX_TYPE_LENGTH);
  switch (type) {
    case 'beat':
      return readBeat(fields);
    case 'vote':
    case 'transfer':
    case 'peer':
      return readGroupRequest(type, fields);
    case 'writes':
      return { type, ...readWrites(fields) };
    case 'read':
      return { type, key: fields.text('key', MAX_KEY_LENGTH), ...readFounder(fields) };
    case 'member':
      return { type, ...readMember(fields) };
    case 'hold':
      return { type, ip: fields.ip('ip'), wait: fields.boolean('wait') };
    case 'beats':
      return { type, ...readBeats(fields) };
    case 'groups':
      return { type, requests: fields.list('requests', MAX_GROUP_REQUESTS, readBatchedRequest) };
    case 'keys':
      return {
        type,
        from: fields.integer('from'),
        ...(fields.has('at') ? { at: readRevision(fields.object('at')) } : {}),
      };
    case 'datums':
      return {
        type,
        at: readRevision(fields.object('at')),
        keys: fields.list('keys', MAX_ITEMS, readListedKey),
      };
    case 'leader':
    case 'state':
    case 'metrics':
      return { type };
    case 'resign':
      return fields.has('to') ? { type, to: fields.ip('to') } : { type };
    case 'members':
      return { type, action: readAction(fields), ip: fields.ip('ip'), ...readPriority(fields) };
    case 'nacosGet':
    case 'nacosCommit':
    case 'nacosDelete':
    case 'nacosPublish':
    case 'nacosRemove':
      return readNacosRequest(type, fields);
    default:
      throw new RaftError('UNSUPPORTED', `unsupported request type ${shortText(type)}`);
  }
}

/** Returns the type that `decodeRequest` would see, or null if it is missing or invalid. */
export function decodeType(raw: unknown): string | null {
  try {
    return new Fields(raw, 'request', 'BAD_REQUEST').text('type', MAX_TYPE_LENGTH);
  } catch {
    return null;
  }
}

function tooNew(format: number): RaftError {
  const message = `the request uses message format ${format}, but this node supports only format ${MESSAGE_FORMAT}; upgrade raftbeat on this node`;
  return new RaftError('UNSUPPORTED', message);
}

/**
 * Validates an untrusted vote request.
 * @throws RaftError `BAD_REQUEST` naming the invalid field
 */
export function decodeVote(raw: unknown): Vote {
  const { type: _, ...vote } = readVote(new Fields(raw, 'vote', 'BAD_REQUEST'));
  return vote;
}

/**
 * Validates an untrusted heartbeat.
 * @throws RaftError `BAD_REQUEST` naming the invalid field
 */
export function decodeBeat(raw: unknown): Beat {
  const { type: _, ...beat } = readBeat(new Fields(raw, 'beat', 'BAD_REQUEST'));
  return beat;
}

export function decodeVoteReply(raw: unknown): VoteReply {
  const fields = replyFields(raw);
  const reply = readPeer(fields) as Draft<VoteReply>;
  reply.granted = fields.boolean('granted');
  if (fields.has('round')) reply.round = fields.integer('round');
  if (fields.has('promiseMs')) reply.promiseMs = fields.number('promiseMs', 1, MAX_MS);
  if (fields.has('learner')) reply.learner = fields.integer('learner');
  if (fields.has('store')) reply.store = fields.integer('store');
  return reply;
}

export function decodeBeatReply(raw: unknown): BeatReply {
  const fields = replyFields(raw);
  const reply = readPeer(fields) as Draft<BeatReply>;
  reply.requestTerm = fields.integer('requestTerm');
  if (fields.has('sentAt')) reply.sentAt = fields.number('sentAt');
  if (fields.has('data')) reply.data = readDataReply(fields.object('data'));
  if (fields.has('learner')) reply.learner = fields.integer('learner');
  if (fields.has('store')) reply.store = fields.integer('store');
  if (fields.has('jobFailed')) reply.jobFailed = fields.boolean('jobFailed');
  if (fields.has('jobFault')) reply.jobFault = fields.boolean('jobFault');
  if (fields.has('hasJobs')) reply.hasJobs = fields.boolean('hasJobs');
  return reply;
}

export function decodePeerReply(raw: unknown): PeerReply {
  const fields = replyFields(raw);
  return {
    ...readPeer(fields),
    ...(fields.has('id') ? { id: fields.integer('id') } : {}),
    ...(fields.has('empty') ? { empty: fields.boolean('empty') } : {}),
    ...(fields.has('rejoinId') ? { rejoinId: fields.integer('rejoinId') } : {}),
    ...(fields.has('founder') ? { founder: fields.boolean('founder') } : {}),
    ...(fields.has('blank') ? { blank: fields.boolean('blank') } : {}),
    ...(fields.has('learner') ? { learner: fields.integer('learner') } : {}),
    ...(fields.has('store') ? { store: fields.integer('store') } : {}),
    ...(fields.has('senderRole') ? { senderRole: readRole(fields) } : {}),
    ...(fields.has('promisedMs') ? { promisedMs: fields.number('promisedMs', 0, MAX_MS) } : {}),
  };
}

export function decodeHoldReply(raw: unknown): HoldReply {
  if (!replyFields(raw).boolean('held')) throw new RaftError('BAD_REPLY', 'reply.held: expected true');
  return { held: true };
}

function readVote(fields: Fields): RequestOf<'vote'> {
  const vote: Draft<RequestOf<'vote'>> = { type: 'vote', peer: readPeer(fields.object('peer')) };
  if (fields.has('preVote')) vote.preVote = fields.boolean('preVote');
  if (fields.has('round')) vote.round = fields.integer('round');
  if (fields.has('transfer')) vote.transfer = fields.boolean('transfer');
  if (fields.has('interim')) vote.interim = fields.boolean('interim');
  if (fields.has('revision')) vote.revision = readRevision(fields.object('revision'));
  if (fields.has('membersRevision')) vote.membersRevision = readRevision(fields.object('membersRevision'));
  return vote;
}

function readBeat(fields: Fields): RequestOf<'beat'> {
  const peer = readPeer(fields.object('peer'));
  const beat: Draft<RequestOf<'beat'>> = {
    type: 'beat',
    peer,
    datums: fields.list('datums', MAX_DATUMS, readDatumKey),
  };
  if (fields.has('leaderTimeoutMs')) beat.leaderTimeoutMs = fields.number('leaderTimeoutMs', 1, MAX_MS);
  if (fields.has('sentAt')) beat.sentAt = fields.number('sentAt');
  if (fields.has('data')) beat.data = readBeatData(fields.object('data'));
  if (fields.has('interim')) beat.interim = fields.boolean('interim');
  return fields.has('founder') ? { ...beat, ...readFounder(fields) } : beat;
}

function readRole(fields: Fields): NonNullable<PeerReply['senderRole']> {
  const role = fields.text('senderRole', 20);
  if (role === 'voter' || role === 'observer' || role === 'unlisted') return role;
  throw fields.invalid('senderRole', 'voter, observer or unlisted', role);
}

function readAction(fields: Fields): MembersRequest['action'] {
  const action = fields.text('action', 20);
  if (action === 'addPeer' || action === 'promote' || action === 'removePeer') return action;
  throw fields.invalid('action', 'addPeer, promote or removePeer', action);
}

function readBatchedRequest(fields: Fields): GroupRequests['requests'][number] {
  const group = fields.group('group');
  const request = fields.object('request');
  return { group, request: readGroupRequest(request.text('type', MAX_TYPE_LENGTH), request) };
}

/** Decodes the request types that nodes and groups share. */
function readGroupRequest(type: string, fields: Fields): GroupRequest {
  switch (type) {
    case 'vote':
      return readVote(fields);
    case 'transfer':
      return { type, peer: readPeer(fields.object('peer')) };
    case 'peer':
      return {
        type,
        ...(fields.has('id') ? { id: fields.integer('id') } : {}),
        ...(fields.has('sender') ? { sender: fields.ip('sender') } : {}),
      };
    default:
      throw fields.invalid('type', 'vote, transfer or peer', type);
  }
}
