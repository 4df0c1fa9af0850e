import { parseArgs } from 'node:util';
import type { Bounds } from './bounds.ts';
import { CASES, type Case, electionCase } from './cases.ts';
import type { Outcome } from './search.ts';

/** The default state limit per case, which keeps a run to minutes. */
const DEFAULT_STATES = 50_000;

const USAGE = `Explores the states that a small cluster of real cores can reach within bounds.

  --all            run every case in full (hours, up to 6 GB); the default is ${DEFAULT_STATES} states per case
  --case NAME      run one case in full, or all that match NAME*; may be repeated
  --list           list the cases
  --verbose        print progress at each depth
  --voters N --observers N --timeout L --longer N --terms N --crashes N --wipes N --transfers N --slow-clocks N --stands N
  --late-saves --keep-dead --depth N --states N      bounds for a custom election case`;

const NUMBERS = {
  voters: 'voters',
  observers: 'observers',
  timeout: 'timeout',
  longer: 'longer',
  terms: 'terms',
  crashes: 'crashes',
  wipes: 'wipes',
  transfers: 'transfers',
  'slow-clocks': 'slowClocks',
  stands: 'stands',
  depth: 'depth',
  states: 'states',
} as const;

const text = { type: 'string' } as const;
const flag = { type: 'boolean', default: false } as const;
const { values } = parseArgs({
  options: {
    case: { type: 'string', multiple: true },
    list: flag,
    all: flag,
    verbose: flag,
    help: flag,
    'late-saves': flag,
    'keep-dead': flag,
    voters: text,
    observers: text,
    timeout: text,
    longer: text,
    terms: text,
    crashes: text,
    wipes: text,
    transfers: text,
    'slow-clocks': text,
    stands: text,
    depth: text,
    states: text,
  },
});

const isQuickRun = !values.all && values.case === undefined && ownBounds() === null;
const progress = values.verbose ? (line: string): void => console.log(`  ${line}`) : undefined;

if (values.help) console.log(USAGE);
else if (values.list) for (const { name, bounds } of CASES) console.log(`${name}: ${JSON.stringify(bounds)}`);
else process.exitCode = runCases(chosenCases());

function chosenCases(): readonly Case[] {
  const own = ownBounds();
  if (own !== null) return [electionCase('own', own)];
  if (values.case === undefined) return CASES;
  const isWanted = (name: string): boolean =>
    values.case?.some((wanted) =>
      wanted.endsWith('*') ? name.startsWith(wanted.slice(0, -1)) : name === wanted,
    ) === true;
  const chosen = CASES.filter(({ name }) => isWanted(name));
  if (chosen.length === 0) throw new Error(`unknown case: ${values.case}`);
  return chosen;
}

function ownBounds(): Partial<Bounds> | null {
  const numbers = Object.entries(NUMBERS).flatMap(([option, name]) => {
    const value = values[option as keyof typeof NUMBERS];
    return value === undefined ? [] : [[name, wholeNumber(option, value)] as const];
  });
  if (numbers.length === 0 && !values['late-saves'] && !values['keep-dead']) return null;
  const given = Object.fromEntries(numbers) as Partial<Bounds>;
  return { ...given, lateSaves: values['late-saves'], keepDead: values['keep-dead'] };
}

function wholeNumber(option: string, value: string): number {
  const number = Number(value);
  if (!Number.isInteger(number) || number < 0)
    throw new Error(`--${option} must be a whole number, not ${value}`);
  return number;
}

function runCases(cases: readonly Case[]): number {
  let violations = 0;
  let states = 0;
  let exhausted = 0;
  for (const { name, run } of cases) {
    const outcome = run(isQuickRun ? DEFAULT_STATES : Number.POSITIVE_INFINITY, progress);
    states += outcome.states;
    if (outcome.violation !== null) violations++;
    if (outcome.isExhausted) exhausted++;
    console.log(`${name}: ${figures(outcome)}`);
    if (outcome.violation !== null) printViolation(outcome);
  }
  console.log(
    `model: ${cases.length} cases, ${exhausted} exhausted, ${states} states, ${violations} violations, at most ${peakGiB()} GiB`,
  );
  if (isQuickRun)
    console.log(
      `Each case was limited to ${DEFAULT_STATES} states. To run one case in full, or all of them (which takes hours):\n  npm run model -- --case two-terms\n  npm run model -- --all`,
    );
  return violations === 0 ? 0 : 1;
}

function peakGiB(): string {
  return (process.resourceUsage().maxRSS / 2 ** 20).toFixed(1);
}

function figures({ states, depth, ms, isExhausted, violation }: Outcome): string {
  const seconds = (ms / 1000).toFixed(1);
  const end = isExhausted ? 'exhausted' : 'not exhausted';
  return `${states} states, depth ${depth}, ${seconds} s, ${violation ?? `${end}, no violation`}`;
}

function printViolation({ violation, trace }: Outcome): void {
  for (const line of trace) console.log(`    ${line}`);
  console.log(`    ${violation}`);
}
