import type { Applicant } from '../../../../src/core/registry/progress.ts';
import type { Registry } from '../../../../src/core/registry/registry.ts';

export function applicantsOf({ state }: Registry): readonly (readonly [string, Applicant])[] {
  return [...state.progress].flatMap(([ip, { applicant }]) => (applicant ? [[ip, applicant] as const] : []));
}

/** Sets the send time of every acknowledged heartbeat. */
export function backdateAcknowledgements({ state }: Registry, sentAt: number): void {
  for (const progress of state.progress.values()) if (progress.sentAt !== undefined) progress.sentAt = sentAt;
}
