import { handoverHeadline } from '../../wire/phrases.ts';
import type { JobsReport } from '../../wire/schedules.ts';

/** The response to `?json&page`. */
export interface Report extends JobsReport {
  readonly controls: boolean;
  /** Whether the application denies this user the controls. The server says so only for `&access`. */
  readonly isViewOnly?: boolean | undefined;
}

export function healthTextOf({ metrics, handover }: Report): string {
  return metrics?.health.text ?? handover ?? '';
}

/** Whether the instance holds the lease of its only election, and is handing it over. */
export function isHandingOver(report: Report): boolean {
  return healthTextOf(report).startsWith(handoverHeadline(report.instance));
}
