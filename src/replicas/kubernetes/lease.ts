// Converts between the string value of a `SharedRecord` and a Lease object (protocol, section 6).
import { RaftError } from '../../core/errors.ts';
import { MAX_MS } from '../../core/timing.ts';
import { decodeEntry, encodeEntry, type LeaseEntry } from '../lease-entry.ts';

const ANNOTATION = 'raftbeat/record';
/** The API server's limit for all annotations of an object. */
const MAX_ANNOTATION_BYTES = 256 * 1_024;
/** The size that a value should stay within. It leaves room for the annotations of other tools. */
export const MAX_VALUE_BYTES: number = 250 * 1_024;
/**
 * The lease duration to assume if the holder did not set `leaseDurationSeconds`. Programs that use client-go
 * usually default to this value.
 */
const DEFAULT_DURATION_SECONDS = 15;
const MAX_INT32 = 2 ** 31 - 1;

/** The fields of a Kubernetes Lease that raftbeat uses. An update sends all other fields back unchanged. */
export interface Lease {
  readonly metadata: {
    readonly name: string;
    /** An update must include the `uid`, or it would recreate a deleted Lease. */
    readonly uid?: string;
    readonly resourceVersion?: string;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec?: {
    readonly holderIdentity?: string;
    readonly leaseDurationSeconds?: number;
    readonly acquireTime?: string;
    readonly renewTime?: string;
    readonly leaseTransitions?: number;
  };
}

export function newLease(name: string): Lease {
  const type = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' };
  return { ...type, metadata: { name } };
}

export function readValue(lease: Lease): string | null {
  const foreign = foreignEntry(lease);
  return foreign === null ? annotationOf(lease) : encodeEntry(foreign);
}

/**
 * If a program other than raftbeat holds the Lease, returns a `LeaseEntry` that represents that program.
 * Otherwise returns null. Other election libraries, such as client-go, ignore raftbeat's annotation, so
 * `holderIdentity` takes precedence over the annotation. The result changes each time the program
 * renews the Lease.
 */
export function foreignEntry(lease: Lease): LeaseEntry | null {
  const { metadata, spec: { holderIdentity, leaseDurationSeconds } = {} } = lease;
  const value = annotationOf(lease);
  const entry = entryOf(value);
  const isElection = value === null || entry !== null;
  if (!isElection || !holderIdentity || (entry !== null && holderIdentity === identityOf(entry))) return null;
  const durationMs = Math.min(1_000 * (leaseDurationSeconds || DEFAULT_DURATION_SECONDS), MAX_MS);
  return {
    state: 'held',
    writer: `${metadata.uid}/${metadata.resourceVersion}`,
    sequence: 0,
    label: holderIdentity,
    term: entry?.term ?? 0,
    timeoutMs: Math.max(durationMs, entry?.timeoutMs ?? 0),
  };
}

function annotationOf({ metadata }: Lease): string | null {
  return metadata.annotations?.[ANNOTATION] ?? null;
}

/** @throws RaftError `TOO_LARGE` */
export function withValue(lease: Lease, value: string): Lease {
  const annotations = { ...lease.metadata.annotations, [ANNOTATION]: value };
  const bytes = Buffer.byteLength(Object.entries(annotations).flat().join(''));
  if (bytes > MAX_ANNOTATION_BYTES)
    throw new RaftError(
      'TOO_LARGE',
      `the Lease ${lease.metadata.name} would need ${bytes} bytes of annotations, and Kubernetes allows ${MAX_ANNOTATION_BYTES}. ` +
        'Keep at most 200 schedules in one Lease: spread them over several, and remove unused ones with deleteState()',
    );
  const entry = entryOf(value);
  return {
    ...lease,
    metadata: { ...lease.metadata, annotations },
    ...(entry !== null && { spec: withHolder(lease.spec ?? {}, entry) }),
  };
}

/**
 * Copies the lease holder from `entry` to the Kubernetes Lease's `spec`, where kubectl and client-go look for
 * it.
 */
function withHolder(spec: NonNullable<Lease['spec']>, entry: LeaseEntry): NonNullable<Lease['spec']> {
  const holderIdentity = identityOf(entry);
  // The API requires microseconds.
  const now = new Date().toISOString().replace('Z', '000Z');
  const isAcquired = holderIdentity !== '' && holderIdentity !== spec.holderIdentity;
  const leaseTransitions = Math.min((spec.leaseTransitions ?? -1) + 1, MAX_INT32);
  return {
    ...spec,
    holderIdentity,
    // Add one second to the duration, so that client-go does not take over a Lease that is still held.
    // client-go compares `renewTime` in whole seconds, so it can miss a renewal that happens within the same
    // second as the previous renewal.
    leaseDurationSeconds: Math.ceil(entry.timeoutMs / 1_000) + 1,
    renewTime: now,
    ...(isAcquired && { acquireTime: now, leaseTransitions }),
  };
}

/**
 * Returns the `holderIdentity` for a lease. The identity is empty only if the lease was released. A `vacant`
 * lease gets a non-empty identity too, because the previous holder may still be active.
 */
function identityOf({ state, label, writer }: LeaseEntry): string {
  return state === 'released' ? '' : `${label}_${writer.slice(0, 8)}`;
}

/** Decodes a replica's lease. Returns null for any other value, such as the state of schedules. */
function entryOf(value: string | null): LeaseEntry | null {
  try {
    return value === null ? null : decodeEntry(value);
  } catch {
    return null;
  }
}
