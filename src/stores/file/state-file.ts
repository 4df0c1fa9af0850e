// The format of the file that holds a node's id, term and vote.
import { createHash } from 'node:crypto';
import { RaftError } from '../../core/errors.ts';
import type { StoredState } from '../../core/outputs.ts';
import { isVoters, type Voters } from '../../runtime/store/stored-voters.ts';
import { tryParseJson } from '../../wire/parse-json.ts';
import { isStoredState } from '../stored-state.ts';
import { checkFormat, corrupt } from './files.ts';

/**
 * The format numbers of the state file. Format 2 means that the store also has registry data files, so a
 * reader that knows only format 1 rejects the store instead of ignoring its data.
 */
export const FORMATS = { withoutData: 1, withData: 2 } as const;
const LAYOUT = /^\{"checksum":"([0-9a-f]{64})","content":(\{.*\})\}\n$/s;

export interface Content extends StoredState {
  readonly format: number;
  readonly ip: string;
  /** Earlier releases ignore this field, and drop it when they save. */
  readonly voters?: Voters;
}

export function encode(content: Content): string {
  return frame(content);
}

/** Returns `content` as JSON, with a checksum. */
export function frame(content: object): string {
  const text = JSON.stringify(content);
  return `{"checksum":"${sha256(text)}","content":${text}}\n`;
}

/** Returns the JSON inside the result of `frame`, or null if `text` is damaged. */
export function unframe(text: string): string | null {
  const [, checksum, payload] = LAYOUT.exec(text) ?? [];
  return payload !== undefined && sha256(payload) === checksum ? payload : null;
}

/** @throws RaftError `STORE_CORRUPT`, `STORE_TOO_NEW` */
export function decode(text: string, path: string): Content {
  const [, checksum, payload] = LAYOUT.exec(text) ?? [];
  // Reject a file that is not a raftbeat store. A file that starts with a zero byte was damaged by a crash.
  // Such a file skips this check, and is reported as malformed below.
  if (/^(?!\{"checksum":)[^\0]/.test(text))
    throw new RaftError('STORE_CORRUPT', `${path} is not a raftbeat store`);
  if (payload === undefined)
    throw corrupt(path, text === '' ? 'it is empty' : 'it is truncated or malformed');
  if (sha256(payload) !== checksum) throw corrupt(path, 'checksum mismatch');
  const content = (tryParseJson(payload) ?? {}) as Partial<Content>;
  checkFormat(path, content.format, FORMATS.withData);
  if (typeof content.ip !== 'string' || !isVoters(content.voters) || !isStoredState(content))
    throw corrupt(path, 'a field has an invalid value');
  return content as Content;
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}
