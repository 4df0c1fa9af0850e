// Rewrites the spellings of other cron libraries into those that croner parses.
import { findShiftedFields } from './misreads.ts';

const ALIASES: ReadonlyMap<string, string> = new Map([
  ['@secondly', '* * * * * *'],
  ['@minutely', '* * * * *'],
  ['@weekdays', '0 0 * * 1-5'],
  ['@weekends', '0 0 * * 0,6'],
]);

const FULL_NAME =
  /(?:sun|mon|tues|wednes|thurs|fri|satur)day|january|february|march|april|june|july|august|september|october|november|december/gi;

/**
 * Replaces full names and the aliases that croner lacks. The result is stored, so an expression that croner accepts
 * must stay exactly as it is, or its schedule counts as changed.
 */
export function plainSpelling(cron: string): string {
  // An error is better than running such an expression far more often than its author meant.
  if (findShiftedFields(cron) !== null) return cron;
  return ALIASES.get(cron.toLowerCase()) ?? cron.replace(FULL_NAME, (name) => name.slice(0, 3));
}
