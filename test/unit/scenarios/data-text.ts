import { RaftError, type RaftRequest } from 'raftbeat';
import type { AnswerOutput } from '../../../src/core/outputs.ts';
import type { DataChanges, Op } from '../../../src/core/registry/datum.ts';
import type { DatumChange, Datums } from '../../../src/core/registry/datums.ts';
import { decodeMembers, MEMBERS_KEY } from '../../../src/core/registry/members.ts';
import type { BeatData, BeatDataReply } from '../../../src/core/registry/messages.ts';
import type { Revision } from '../../../src/core/revision.ts';
import { sameRevision } from '../../../src/core/revision.ts';

/** Formats a revision, such as `2/7`. */
function revisionText({ term, seq }: Revision): string {
  return `${term}/${seq}`;
}

/** Formats a logged operation as `k=v@1`, `-k@1` or `members a b (c)`. Observers are in parentheses. */
function opText({ key, value, timestamp }: Op): string {
  if (value === null) return `-${key}@${timestamp}`;
  return key === MEMBERS_KEY ? `members ${membersText(value)}` : `${key}=${JSON.parse(value)}@${timestamp}`;
}

function membersText(value: string): string {
  return decodeMembers(value)
    .map(({ ip, observer }) => (observer ? `(${ip})` : ip))
    .join(' ');
}

/** Formats a heartbeat's replication data as ` 1/3 + 2/4 2/5, committed 1/3`, or ` catch up with 1/9`. */
export function beatText({ prev, batches, committed, catchUp }: BeatData): string {
  const brought = batches.map(({ revision }) => ` ${revisionText(revision)}`).join('');
  if (catchUp !== undefined) return ` catch up with ${revisionText(catchUp)}`;
  return ` ${revisionText(prev)}${brought === '' ? '' : ` +${brought}`}, committed ${revisionText(committed)}`;
}

/** Formats a follower's progress as ` 2/5`, or ` with a log mismatch; base 1/2, last 1/4`. */
export function beatAnswerText({ ok, match, base, last }: BeatDataReply): string {
  return ok
    ? ` ${revisionText(match)}`
    : ` with a log mismatch; base ${revisionText(base)}, last ${revisionText(last)}`;
}

/**
 * Formats a registry request as `write k=v t1`, `keys from 2` or `datums k 1/2`. Returns null for any other
 * request.
 */
export function askedText(request: RaftRequest): string | null {
  switch (request.type) {
    case 'writes':
      return `write ${request.writes.map(writeText).join(', ')} t${request.term}`;
    case 'keys':
      return `keys from ${request.from}`;
    case 'datums':
      return `datums ${request.keys.map(({ key, revision }) => `${key} ${revisionText(revision)}`).join(', ')}`;
    default:
      return null;
  }
}

/** Formats a write as `k=v if 3`, or a removal as `-k`. */
export function writeText(write: {
  readonly key: string;
  readonly value: string | null;
  readonly ifTimestamp?: number | undefined;
}): string {
  const { key, value, ifTimestamp } = write;
  const text = value === null ? `-${key}` : `${key}=${JSON.parse(value)}`;
  return ifTimestamp === undefined ? text : `${text} if ${ifTimestamp}`;
}

/** Formats a registry reply as `2 of 3 at 1/9`, `k at 1/9` or `done @3`. Returns null for any other reply. */
export function givenText(answer: object): string | null {
  if ('keys' in answer) {
    const { at, keys, total } = answer as { at: Revision; keys: readonly unknown[]; total: number };
    return `${keys.length} of ${total} at ${revisionText(at)}`;
  }
  if ('datums' in answer) {
    const { at, datums } = answer as { at: Revision; datums: readonly { key: string }[] };
    return `${datums.map(({ key }) => key).join(' ')} at ${revisionText(at)}`;
  }
  return 'timestamp' in answer || 'datum' in answer ? resultText(answer as AnswerOutput['result']) : null;
}

/** Formats an outcome as `done @3`, `not found`, `CONFLICT` or `k=v@1`. */
export function resultText(result: AnswerOutput['result']): string {
  if (result instanceof RaftError) return result.code;
  if ('timestamp' in result) return result.timestamp === null ? 'not found' : `done @${result.timestamp}`;
  return result.datum === null ? 'not found' : opText(result.datum);
}

/** Formats the changes that listeners receive, each as `k=v@1` or `-k`. */
export function changesText(changes: readonly DatumChange[]): string {
  return changes.map(({ key, datum }) => (datum === null ? `-${key}` : opText(datum))).join(' ');
}

/** Formats the changes in a save, such as `base 2/9, truncate from 4, 2/4 k=v@1`. */
export function savedText({ base, cutFrom, append = [] }: DataChanges): string {
  const parts = [
    ...(base === undefined ? [] : [`base ${revisionText(base.revision)}`]),
    ...(cutFrom === undefined ? [] : [`truncate from ${cutFrom}`]),
    ...append.map(({ revision, ops }) => [revisionText(revision), ...ops.map(opText)].join(' ')),
  ];
  return parts.join(', ');
}

/** Formats a node's registry data, such as `base 1/3 k=v@1; tail 2/4 2/5`. */
export function heldText(datums: Datums): string {
  const held = [...datums.all().values()].map((datum) => ` ${opText(datum)}`).toSorted();
  const tail = datums.after(datums.base.seq, Number.POSITIVE_INFINITY);
  const end = sameRevision(datums.base, datums.last)
    ? ''
    : `; tail${tail.map(({ revision }) => ` ${revisionText(revision)}`).join('')}`;
  return `base ${revisionText(datums.base)}${held.join('')}${end}`;
}
