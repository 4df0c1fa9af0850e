import { RaftError, shortText } from '../core/errors.ts';
import { MAX_MS } from '../core/timing.ts';

/**
 * The format version of the stored lease. A new field needs no new version, because readers ignore unknown
 * fields. Raise the version only to lock older replicas out of the election.
 */
const FORMAT = 1;
const KIND = 'raftbeat-lease';

/** The lease that replicas store in the shared record to elect a leader. */
export interface LeaseEntry {
  /**
   * The state of the lease. A replica that finds no record writes a `vacant` lease. All replicas must then
   * wait for the `vacant` lease to expire, because the record may have been deleted while a leader still held
   * its lease.
   */
  readonly state: 'held' | 'released' | 'vacant';
  /** A random id that the writing replica generated when it started. */
  readonly writer: string;
  /** Counts the writing replica's compare-and-swap calls, so that it never writes the same value twice. */
  readonly sequence: number;
  readonly label: string;
  readonly term: number;
  /** How long the stored lease must stay unchanged before another replica may replace it. */
  readonly timeoutMs: number;
  /**
   * True if a replica has acquired the lease but has not renewed it yet. The replica becomes the leader only
   * after its first renewal.
   */
  readonly candidate?: true;
  /**
   * Negotiates a handover. While its job keeps failing, the lease holder sets this field to `offered`. A
   * replica on which the job has not failed asks to take over by changing the field to `requested`. In a
   * released lease, `offered` asks the successor not to hand back.
   */
  readonly turn?: 'offered' | 'requested';
  /**
   * If false, the holder is idle, and a replica with jobs asks to take over through `turn`. If true, idle replicas
   * let the others succeed the holder first. Absent means unknown.
   */
  readonly hasJobs?: boolean;
  /** Marks a release that is meant for a replica with jobs, because one has asked for it, or a job has failed. */
  readonly reserved?: true;
}

export function encodeEntry(entry: LeaseEntry): string {
  return JSON.stringify({ kind: KIND, format: FORMAT, ...entry });
}

/**
 * Decodes the lease in the shared record. A replica never overwrites a value that it cannot decode.
 *
 * @throws RaftError `STORE_MISMATCH`, `STORE_TOO_NEW` or `STORE_CORRUPT`
 */
export function decodeEntry(value: string): LeaseEntry {
  const { kind, format, ...entry } = parse(value);
  if (kind !== KIND)
    throw new RaftError(
      'STORE_MISMATCH',
      `the shared record contains ${shortText(value)}, which is not a lease; give the election its own record`,
    );
  if (Number(format) > FORMAT)
    throw new RaftError(
      'STORE_TOO_NEW',
      `the shared record has format ${format}, but this version supports only format ${FORMAT}; upgrade raftbeat`,
    );
  if (format !== FORMAT || !isEntry(entry))
    throw new RaftError('STORE_CORRUPT', 'the lease in the shared record is malformed; delete the record');
  return entry;
}

function parse(value: string): Partial<LeaseEntry> & { readonly kind?: unknown; readonly format?: unknown } {
  try {
    return JSON.parse(value) ?? {};
  } catch {
    return {};
  }
}

function isEntry(entry: Partial<LeaseEntry>): entry is LeaseEntry {
  const { state, writer, label, sequence = -1, term = -1, timeoutMs } = entry;
  return (
    (state === 'held' || state === 'released' || state === 'vacant') &&
    [writer, label].every((text) => typeof text === 'string') &&
    [sequence, term].every((count) => Number.isSafeInteger(count) && count >= 0) &&
    typeof timeoutMs === 'number' &&
    timeoutMs > 0 &&
    timeoutMs <= MAX_MS
  );
}
