import { RaftError } from '../core/errors.ts';
import type { Beats, LedGroup } from '../core/messages.ts';
import { MAX_MS } from '../core/timing.ts';
import { readErrorCode, replyFields } from './error-reply.ts';
import type { Fields } from './fields.ts';
import { MAX_GROUP_LENGTH } from './limits.ts';
import type { BeatsReply, RefusedBeat } from './replies.ts';

export const MAX_GROUPS = 100_000;

export const MAX_GROUP_REQUESTS = 1_000;

/**
 * The maximum number of groups that a host's heartbeat reply names as having a failed or hung job. If a reply
 * names this many, its receiver assumes that every group on that host has such a job.
 */
export const MAX_FAULTY_GROUPS = 100;

export function readBeats(fields: Fields): Beats {
  return {
    ip: fields.ip('ip'),
    process: fields.integer('process'),
    leaderTimeoutMs: fields.number('leaderTimeoutMs', 1, MAX_MS),
    sentAt: fields.number('sentAt'),
    since: fields.integer('since'),
    version: fields.integer('version'),
    led: fields.list('led', MAX_GROUPS, readLedGroup),
    unled: fields.texts('unled', MAX_GROUPS, MAX_GROUP_LENGTH),
  };
}

export function decodeBeatsReply(raw: unknown): BeatsReply {
  const fields = replyFields(raw);
  return {
    process: fields.integer('process'),
    sentAt: fields.number('sentAt'),
    version: fields.integer('version'),
    refused: fields.list('refused', MAX_GROUPS, readRefusedBeat),
    ...(fields.has('faulty') && { faulty: fields.texts('faulty', MAX_FAULTY_GROUPS, MAX_GROUP_LENGTH) }),
    ...(fields.has('failed') && { failed: fields.texts('failed', MAX_FAULTY_GROUPS, MAX_GROUP_LENGTH) }),
  };
}

/** Decodes a batch of `count` replies. The caller must validate each reply. */
export function decodeGroupReplies(raw: unknown, count: number): readonly unknown[] {
  const replies = replyFields(raw).items('replies', MAX_GROUP_REQUESTS);
  if (replies.length === count) return replies;
  throw new RaftError('BAD_REPLY', `reply.replies: expected ${count} items, got ${replies.length}`);
}

function readLedGroup(fields: Fields): LedGroup {
  return { group: fields.group('group'), term: fields.integer('term') };
}

function readRefusedBeat(fields: Fields): RefusedBeat {
  const code = readErrorCode(fields);
  const group = fields.group('group');
  return fields.has('term') ? { group, code, term: fields.integer('term') } : { group, code };
}
