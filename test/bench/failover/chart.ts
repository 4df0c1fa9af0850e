// Draws the manual's chart from the results of `failover`:
// node test/bench/failover/chart.ts RESULTS.json... > src/docs/benchmarks.svg
import { readFileSync } from 'node:fs';
import { median } from '../statistics.ts';
import type { Trials } from './candidate.ts';

interface Panel {
  readonly title: string;
  readonly unit: string;
  /** Returns the length of a candidate's bar, a text to show instead, or NaN to leave it out. */
  readonly read: (row: Trials) => number | string;
}

const PANELS: readonly Panel[] = [
  {
    title: 'Failover after kill -9',
    unit: 'median, ms',
    read: ({ kills }) => median(kills.map(({ ledMs }) => ledMs)),
  },
  {
    title: 'Failover after an uncaught error',
    unit: 'median, ms',
    // A default replica's handover varies too much for a few trials, so `replica-handover` measures it.
    read: ({ name, crashes }) => (name === 'raftbeat, replica, defaults' ? Number.NaN : median(crashes)),
  },
  { title: 'Overlap after a pause', unit: 'maximum, ms', read: overlapOf },
];
const [WIDTH, NAME_X, TIMEOUT_X, BAR_X, BAR_WIDTH, ROW_HEIGHT] = [740, 12, 290, 390, 290, 20];
// The chart has its own background, because a page's theme can differ from the system's.
const STYLE = `text{font:13px system-ui,sans-serif;fill:#1f2328}.title{font-weight:600}.note{fill:#59636e}
.page{fill:#fff}.own{fill:#0969da}.rival{fill:#8c959f}
@media(prefers-color-scheme:dark){text{fill:#e6edf3}.note{fill:#9198a1}.page{fill:#0d1117}.own{fill:#4493f8}}`;

const rows = process.argv
  .slice(2)
  .flatMap((file): Trials[] => JSON.parse(readFileSync(file, 'utf8')).rows)
  .toSorted((a, b) => Number(isOwn(b)) - Number(isOwn(a)) || a.name.localeCompare(b.name, 'en'));
const lines = PANELS.flatMap((panel) => [...draw(panel), '']);
console.log(
  [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" viewBox="0 0 ${WIDTH} ${lines.length * ROW_HEIGHT}" role="img">`,
    '<title>Failover time and overlap of raftbeat and its alternatives</title>',
    `<style>${STYLE}</style>`,
    '<rect class="page" width="100%" height="100%" rx="6"/>',
    ...lines.map((line, at) => `<g transform="translate(0 ${(at + 1) * ROW_HEIGHT})">${line}</g>`),
    '</svg>',
  ].join('\n'),
);

/** Returns a line with the headings, and a line for each candidate that has a result. */
function draw({ title, unit, read }: Panel): readonly string[] {
  const measured = rows.filter((row) => !Number.isNaN(read(row)));
  if (measured.length === 0) return [];
  const longest = Math.max(1, ...measured.map(read).filter((value) => typeof value === 'number'));
  return [
    text(NAME_X, title, 'title') +
      text(TIMEOUT_X, 'timeout, ms', 'note') +
      text(BAR_X, `${unit} (shorter is better)`, 'note'),
    ...measured.map(
      (row) =>
        text(NAME_X, row.name) + text(TIMEOUT_X, timeoutOf(row), 'note') + bar(row, read(row), longest),
    ),
  ];
}

function bar(row: Trials, value: number | string, longest: number): string {
  if (typeof value === 'string') return text(BAR_X, value, 'note');
  const length = Math.ceil((BAR_WIDTH * Math.max(0, value)) / longest);
  const label = value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 });
  if (length === 0) return text(BAR_X, label);
  const shape = `<rect class="${isOwn(row) ? 'own' : 'rival'}" x="${BAR_X}" y="-12" width="${length}" height="15"/>`;
  return shape + text(BAR_X + length + 5, label);
}

/** An advisory lock never expires. Its `timeoutMs` only paces the trials. */
function timeoutOf({ name, timeoutMs }: Trials): string {
  return name.includes('advisory lock') ? 'none' : timeoutMs.toLocaleString('en');
}

function overlapOf({ pauses }: Trials): number | string {
  if (pauses.length === 0) return Number.NaN;
  if (pauses.every(({ failover }) => failover === null)) return 'no failover';
  return Math.max(...pauses.map(({ overlapMs }) => overlapMs));
}

function isOwn({ name }: Trials): boolean {
  return name.startsWith('raftbeat');
}

function text(x: number, content: string, style?: string): string {
  return `<text x="${x}"${style === undefined ? '' : ` class="${style}"`}>${content}</text>`;
}
