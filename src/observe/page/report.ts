import type { JobsReport } from '../../wire/schedules.js';

/** The response to `?json`. */
export type Report = JobsReport & { readonly controls: boolean };
