// Draws the manual's chart from the results of `failover`:
// npx tsx test/bench/failover/chart.ts RESULTS.json... > src/docs/benchmarks.svg
import { readFileSync } from 'node:fs';
import { median } from '../statistics.js';
import type { Trials } from './candidate.js';

interface Panel {
  readonly title: string;
  readonly unit: string;
  /** Returns the length of a candidate's bar, or a text to show instead. */
  readonly read: (row: Trials) => number | string;
}

const PANELS: readonly Panel[] = [
  {
    title: 'Failover after kill -9',
    unit: 'median, ms',
    read: ({ kills }) => median(kills.map(({ ledMs }) => ledMs)),
  },
  {
    title: 'After an uncaught error',
    unit: 'median, ms',
    read: ({ crashes }) => (crashes.length === 0 ? 'not measured' : median(crashes)),
  },
  { title: 'Overlap after a pause', unit: 'maximum, ms', read: overlapOf },
];
const [NAMES_WIDTH, PANEL_WIDTH, BAR_WIDTH, HEADER_HEIGHT, ROW_HEIGHT] = [280, 195, 135, 68, 24];
// The chart has its own background, because a page's theme can differ from the system's.
const STYLE = `text{font:13px system-ui,sans-serif;fill:#1f2328}.title{font-weight:600}.note{fill:#59636e}
.page{fill:#fff}.own{fill:#0969da}.rival{fill:#8c959f}
@media(prefers-color-scheme:dark){text{fill:#e6edf3}.note{fill:#9198a1}.page{fill:#0d1117}.own{fill:#4493f8}}`;

const rows = process.argv
  .slice(2)
  .flatMap((file): Trials[] => JSON.parse(readFileSync(file, 'utf8')).rows)
  .toSorted((a, b) => Number(isOwn(b)) - Number(isOwn(a)) || a.name.localeCompare(b.name, 'en'));
const width = NAMES_WIDTH + PANELS.length * PANEL_WIDTH;
console.log(
  [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" viewBox="0 0 ${width} ${baseline(rows.length)}" role="img">`,
    '<title>Failover time and overlap of raftbeat and its alternatives</title>',
    `<style>${STYLE}</style>`,
    '<rect class="page" width="100%" height="100%" rx="6"/>',
    text(12, 42, 'Shorter is better', 'note'),
    ...rows.map(({ name }, at) => text(12, baseline(at), name)),
    ...PANELS.flatMap((panel, at) => draw(panel, NAMES_WIDTH + at * PANEL_WIDTH)),
    '</svg>',
  ].join('\n'),
);

function draw({ title, unit, read }: Panel, x: number): readonly string[] {
  const longest = Math.max(1, ...rows.map(read).filter((value) => typeof value === 'number'));
  const bars = rows.map((row, at) => {
    const [value, y] = [read(row), baseline(at)];
    if (typeof value === 'string') return text(x, y, value, 'note');
    const length = Math.ceil((BAR_WIDTH * Math.max(0, value)) / longest);
    const label = value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 });
    const bar = `<rect class="${isOwn(row) ? 'own' : 'rival'}" x="${x}" y="${y - 12}" width="${length}" height="15"/>`;
    return length === 0 ? text(x, y, label) : bar + text(x + length + 5, y, label);
  });
  return [text(x, 24, title, 'title'), text(x, 42, unit, 'note'), ...bars];
}

function overlapOf({ pauses }: Trials): number | string {
  if (pauses.length === 0) return 'not measured';
  if (pauses.every(({ failover }) => failover === null)) return 'no failover';
  return Math.max(...pauses.map(({ overlapMs }) => overlapMs));
}

function isOwn({ name }: Trials): boolean {
  return name.startsWith('raftbeat');
}

function baseline(row: number): number {
  return HEADER_HEIGHT + row * ROW_HEIGHT;
}

function text(x: number, y: number, content: string, style?: string): string {
  return `<text x="${x}" y="${y}"${style === undefined ? '' : ` class="${style}"`}>${content}</text>`;
}
