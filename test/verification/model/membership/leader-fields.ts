import type { MemberChanges } from '../../../../src/core/registry/member-changes.js';
import type { Applicant, Progress } from '../../../../src/core/registry/progress.js';
import type { Registry } from '../../../../src/core/registry/registry.js';

// These functions access a leader's state in the current source and in older releases.

type ChangeQueue = Pick<MemberChanges, 'queued'>;

/** A registry, with the fields that only older releases have. */
interface AnyRegistry extends Registry {
  readonly followers?: { readonly acknowledged?: Map<string, number> };
  readonly readmission?: { readonly applicants: Map<string, Applicant> } | null;
  readonly changeQueue?: ChangeQueue;
}

export function changeQueueOf(registry: AnyRegistry | null): ChangeQueue | undefined {
  return registry?.changeQueue ?? registry?.memberChanges;
}

export function isExcluded(progress: Progress & { readonly isLearner?: boolean }): boolean {
  return progress.isLearner ?? progress.isExcluded;
}

export function applicantsOf({ readmission, state }: AnyRegistry): readonly (readonly [string, Applicant])[] {
  if (readmission) return [...readmission.applicants];
  return [...state.progress].flatMap(([ip, { applicant }]) => (applicant ? [[ip, applicant] as const] : []));
}

/** Returns the send time of the heartbeat that `ip` last acknowledged. */
export function sentAtOf({ followers, state }: AnyRegistry, ip: string): number | undefined {
  return followers?.acknowledged?.get(ip) ?? state.progress.get(ip)?.sentAt;
}

/** Sets the send time of every acknowledged heartbeat. */
export function backdateAcknowledgements({ followers, state }: AnyRegistry, sentAt: number): void {
  for (const ip of followers?.acknowledged?.keys() ?? []) followers?.acknowledged?.set(ip, sentAt);
  for (const progress of state.progress.values()) if (progress.sentAt !== undefined) progress.sentAt = sentAt;
}
