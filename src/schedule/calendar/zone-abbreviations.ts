/**
 * The three-letter names that are real time zones. Any other three-letter name is an ambiguous abbreviation,
 * which the runtime maps to a zone of its choice.
 */
const PLAIN_ZONES: ReadonlySet<string> = new Set('UTC UCT GMT CET EET MET WET PRC ROC ROK'.split(' '));

/** The regions that use an abbreviation, most likely first, if the runtime's choice is not the only one. */
const REGIONS: Readonly<Record<string, readonly string[]>> = {
  ACT: ['America/Rio_Branco', 'Australia/Adelaide'],
  ART: ['America/Argentina/Buenos_Aires'],
  AST: ['America/Halifax', 'America/Puerto_Rico', 'Asia/Riyadh'],
  BST: ['Europe/London'],
  CST: ['America/Chicago', 'Asia/Shanghai'],
  ECT: ['America/Guayaquil'],
  EST: ['America/New_York'],
  IST: ['Asia/Kolkata', 'Europe/Dublin', 'Asia/Jerusalem'],
  MST: ['America/Denver'],
  NST: ['America/St_Johns'],
  PST: ['America/Los_Angeles', 'Asia/Manila'],
  SST: ['Asia/Singapore', 'Pacific/Pago_Pago'],
};

/** Older time zone data resolves these fixed offsets to themselves. */
const FIXED_OFFSETS: Readonly<Record<string, string>> = {
  EST: 'America/Panama',
  MST: 'America/Phoenix',
  HST: 'Pacific/Honolulu',
};

/** Describes a valid time zone that is only an abbreviation, and names the regions that it may stand for. */
export function abbreviationProblem(timeZone: string): string | null {
  const name = timeZone.toUpperCase();
  if (!/^[A-Z]{3}$/.test(name) || PLAIN_ZONES.has(name)) return null;
  const resolved =
    FIXED_OFFSETS[name] ?? new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone;
  const regions = (REGIONS[name] ?? [resolved]).map((region) => JSON.stringify(region)).join(' or ');
  return `${JSON.stringify(timeZone)} is an abbreviation, which can stand for several time zones. Write the name of your region, such as ${regions}. JavaScript reads the abbreviation as ${JSON.stringify(resolved)}`;
}
