import { elapsedMsOf } from '../../wire/attempts.ts';
import type { ScheduleAttempt } from '../../wire/metrics-reply.ts';
import { outcomeOf } from './diagnosis.ts';
import { html, svg } from './dom.ts';
import { type Label, short, type Tone } from './format.ts';

const SLOTS = 10;
const SLOT_WIDTH = 13;
const HEIGHT = 36;
const SHORTEST = 2;
const TALLEST = 24;

/** The marks above the bars, so that color is not the only sign of an outcome. A neutral bar is hollow. */
const MARKS: Readonly<Partial<Record<Tone, string>>> = {
  bad: 'm1 -4 5 -5 m-5 0 5 5',
  fair: 'm3.5 -4 v0 m0 -3 v-3',
};

const LEGEND: readonly Label[] = [
  ['succeeded', 'good'],
  ['failed or timed out', 'bad'],
  ['interrupted or aborted', 'fair'],
  ['running or unknown', 'neutral'],
];

/** Draws the attempts from oldest to newest, with heights relative to the longest. */
export function drawBars(all: readonly ScheduleAttempt[], nowMs: number): Element {
  const attempts = all.slice(-SLOTS).map((attempt) => {
    const [outcome, tone] = outcomeOf(attempt);
    const ms = elapsedMsOf(attempt, nowMs);
    return { tone, ms: ms ?? 0, text: ms === null ? outcome : `${outcome}, ${short(ms)}` };
  });
  const longest = Math.max(1, ...attempts.map(({ ms }) => ms));
  const bars = attempts.map(({ tone, ms, text }, slot) => {
    const bar = drawBar(tone, slot, Math.max(SHORTEST, Math.round((ms / longest) * TALLEST)), HEIGHT);
    bar.append(svg('title', '', text));
    return bar;
  });
  const label = `Recent attempts, oldest first: ${attempts.map(({ text }) => text).join('; ')}`;
  const viewBox = `0 0 ${SLOTS * SLOT_WIDTH} ${HEIGHT}`;
  return svg('svg', { class: 'bars', viewBox, role: 'img', 'aria-label': label }, ...bars);
}

export function drawLegend(): readonly Element[] {
  const entries = LEGEND.map(([text, tone]) => {
    const icon = svg(
      'svg',
      { viewBox: `0 0 ${SLOT_WIDTH} 18`, 'aria-hidden': 'true' },
      drawBar(tone, 0, 6, 18),
    );
    return html('span', '', icon, text);
  });
  return [...entries, html('span', '', 'Height shows duration')];
}

function drawBar(tone: Tone, slot: number, height: number, bottom: number): Element {
  const x = slot * SLOT_WIDTH + 1;
  const y = bottom - 1 - height;
  const mark = MARKS[tone];
  return svg(
    'g',
    `bar ${tone}`,
    svg('rect', { x, y, width: 7, height, rx: 1 }),
    mark !== undefined && svg('path', { d: `M${x} ${y} ${mark}` }),
  );
}
