import { RaftError, type RaftErrorCode, shortText } from '../core/errors.ts';

const DATE_AND_TIME = /^(\d{4}-\d\d-\d\d)(?:(?:T|,? +)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)?(.*)$/i;
const OFFSET = /^ *(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?$/i;
/** An offset whose `+` has turned into a space, as it does in a query string that was not encoded. */
const OFFSET_WITHOUT_PLUS = /^ +(?=\d\d:?\d\d$)/;
/** The quotes and punctuation that come along when a time is copied from a message. */
const SURROUNDINGS = /^[\s"'(]+|[\s"').,;:]+$/g;
const MAX_LENGTH = 100;
const MAX_OFFSET_HOURS = 14;

/** The zones that the status page shows by name, with their offsets in hours. Most other names are ambiguous. */
const NAMED_ZONES: ReadonlyMap<string, number> = new Map(
  Object.entries({ Z: 0, UTC: 0, GMT: 0, WET: 0, WEST: 1, BST: 1, CET: 1, CEST: 2, EET: 2, EEST: 3, GST: 4 }),
);

const EXAMPLES = 'such as 2026-01-10T03:00:00Z or 2026-01-10T04:00:00+01:00';

/**
 * Parses a time that an operator typed or pasted, and returns it in ms since the epoch. `Date.parse` would
 * accept February 30, and would read a time without a zone in the zone of whichever machine parses it.
 *
 * @param name the parameter or flag, for the error message
 * @throws RaftError with `code`
 */
export function parseTime(name: string, text: string, code: RaftErrorCode): number {
  const invalid = (problem: string): RaftError =>
    new RaftError(code, `${name}: ${shortText(text)} ${problem}`);
  const parts = text.length > MAX_LENGTH ? null : DATE_AND_TIME.exec(text.replace(SURROUNDINGS, ''));
  const [, date, hour, minute, second = '00', fraction = '', zone = ''] = parts ?? [];
  if (hour === undefined) throw invalid(`is not a date with a time and a time zone, ${EXAMPLES}`);
  if (zone === '') throw invalid(`has no time zone; add Z for UTC or an offset, ${EXAMPLES}`);
  const offsetMs = offsetMsOf(zone);
  if (offsetMs === null) throw invalid(`must end in Z for UTC or in an offset, ${EXAMPLES}`);
  const asUtc = `${date}T${hour.padStart(2, '0')}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}Z`;
  if (new Date(asUtc).toJSON() !== asUtc) throw invalid('does not exist in the calendar');
  const ms = Date.parse(asUtc) - offsetMs;
  if (ms < 0) throw invalid('is before 1970');
  return ms;
}

function offsetMsOf(zone: string): number | null {
  const named = NAMED_ZONES.get(zone.trim().toUpperCase());
  if (named !== undefined) return named * 3_600_000;
  const [, sign, hours, minutes = 0] = OFFSET.exec(zone.replace(OFFSET_WITHOUT_PLUS, '+')) ?? [];
  if (hours === undefined || Number(hours) > MAX_OFFSET_HOURS) return null;
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
