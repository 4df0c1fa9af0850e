// Explains how to write a range such as 22-2, which some cron libraries accept and croner rejects.

interface Field {
  readonly min: number;
  readonly max: number;
  readonly names?: readonly string[];
}

/** From the last field to the first, because the seconds are optional. */
const FIELDS: readonly Field[] = [
  { min: 0, max: 6, names: 'SUN MON TUE WED THU FRI SAT'.split(' ') },
  { min: 1, max: 12, names: 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'.split(' ') },
  { min: 1, max: 31 },
  { min: 0, max: 23 },
  { min: 0, max: 59 },
  { min: 0, max: 59 },
];

/** Returns advice for the ranges in `cron` that end before they begin, or null if there are none. */
export function wrappingRangeAdvice(cron: string): string | null {
  const texts = cron.split(' ').reverse();
  if (texts.length !== 5 && texts.length !== 6) return null;
  const fixes = FIELDS.flatMap((field, at) =>
    (texts[at]?.split(',') ?? []).flatMap((range) => {
      const fixed = unwrap(range.toUpperCase(), field);
      return fixed === null ? [] : `${range} as ${fixed}`;
    }),
  );
  return fixes.length === 0 ? null : `A range cannot wrap around, so write ${fixes.join(' and ')}`;
}

function unwrap(range: string, { min, max, names = [] }: Field): string | null {
  const [, first, last, step] = /^(\w+)-(\w+)(?:\/(\d+))?$/.exec(range) ?? [];
  // croner reads a final SUN as 7, so FRI-SUN is valid.
  if (first === undefined || last === undefined || last === 'SUN') return null;
  const parse = (text: string): number => (names.includes(text) ? min + names.indexOf(text) : Number(text));
  const format = (value: number): string => `${names.includes(first) ? names[value - min] : value}`;
  const [from, to] = [parse(first), parse(last)];
  if (!(min <= to && to < from && from <= max)) return null;
  const span = (a: number, b: number): string => (a === b ? format(a) : `${format(a)}-${format(b)}`);
  if (step === undefined) return `${span(from, max)},${span(min, to)}`;
  // A step would start again in the second range, so list the values.
  const values = [...sequence(from, max), ...sequence(min, to)].filter((_, at) => at % Number(step) === 0);
  return values.map(format).join() || null;
}

function sequence(from: number, to: number): readonly number[] {
  return Array.from({ length: to - from + 1 }, (_, at) => from + at);
}
