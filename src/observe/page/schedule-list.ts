import type { ScheduleReport } from '../../wire/schedules.ts';
import { type Action, ask, perform } from './actions.ts';
import type { View } from './answers.ts';
import { drawLegend } from './bars.ts';
import { labelsOf, troubleOf } from './diagnosis.ts';
import { arrange, find, html, isInUse, patch, show } from './dom.ts';
import { count, number } from './format.ts';
import { drawRow, signatureOf } from './schedule-row.ts';

/** How many rows are shown until the user asks for all. */
const FIRST_ROWS = 50;
const { compare } = new Intl.Collator('en', { numeric: true });

class Row {
  readonly element = html('li', 'schedule');
  schedule: ScheduleReport;
  rank: number;
  #isOpen = false;
  /** Whether the row's dialog is open. The focus returns to the row afterwards. */
  #isAsking = false;
  #signature = '';

  constructor(schedule: ScheduleReport) {
    this.schedule = schedule;
    this.rank = rankOf(schedule);
    this.element.addEventListener(
      'click',
      ({ target }) => void this.#onClick((target as Element).closest('button')),
    );
  }

  /** Whether the user is working with the row, so that it must neither move nor disappear. */
  get isHeld(): boolean {
    return this.#isOpen || this.#isAsking || (this.element.isConnected && isInUse(this.element));
  }

  get hasFocus(): boolean {
    return this.#isAsking || this.element.contains(document.activeElement);
  }

  update(schedule: ScheduleReport): void {
    this.schedule = schedule;
    const rank = rankOf(schedule);
    if (rank === this.rank || this.isHeld) return;
    this.rank = rank;
    // Otherwise `arrange` might move the other rows around this one, and they would lose the focus.
    this.element.remove();
  }

  draw({ nowMs, isOutdated, report: { controls, isViewOnly, isRunning, errors } }: View): void {
    // A page that cannot update keeps its buttons: behind a load balancer, an action may reach a healthy instance.
    const mayAct = controls && isViewOnly === false && isRunning;
    const options = { nowMs, isOutdated, errors, controls: mayAct, isOpen: this.#isOpen };
    const signature = signatureOf(this.schedule, options);
    if (signature === this.#signature) return;
    this.#signature = signature;
    const hadFocus = this.element.contains(document.activeElement);
    patch(this.element, drawRow(this.schedule, options));
    if (hadFocus) this.#keepFocus();
  }

  /** Keeps the focus in the row when the button that had it is gone. */
  #keepFocus(): void {
    if (!this.element.contains(document.activeElement))
      this.element.querySelector('button')?.focus({ preventScroll: true });
  }

  async #onClick(button: HTMLButtonElement | null): Promise<void> {
    if (button === null) return;
    const { action, at } = button.dataset;
    if (action === undefined) this.#isOpen = !this.#isOpen;
    else await this.#act(action as Action, Number(at));
    refresh();
  }

  async #act(action: Action, atMs: number): Promise<void> {
    const { schedule } = this;
    this.#isAsking = true;
    const isConfirmed = await ask(action, schedule, atMs);
    this.#isAsking = false;
    // The button, or the whole schedule, may have gone while the dialog was open.
    if (this.element.isConnected) this.#keepFocus();
    else find('filter').focus({ preventScroll: true });
    if (isConfirmed && (await perform(action, schedule, atMs))) this.#isOpen = true;
  }
}

let rows = new Map<string, Row>();
let view: View;
let limit = FIRST_ROWS;

export function showSchedules(next: View): void {
  view = next;
  rows = new Map(
    view.schedules.map((schedule) => [schedule.name, rows.get(schedule.name) ?? new Row(schedule)]),
  );
  for (const schedule of view.schedules) rows.get(schedule.name)?.update(schedule);
  find('scheduling').hidden = rows.size === 0;
  const { controls, isViewOnly, errors } = view.report;
  const limits = [
    !errors && 'Errors are hidden; to show them, set the transport option ui: { token, errors: true }.',
    !controls && 'This page is read-only; to run or pause schedules, set controls: true.',
    isViewOnly && 'You may view the schedules, but not change them.',
  ];
  show('limits', limits.filter(Boolean).join(' '));
  refresh();
}

function refresh(): void {
  const filter = find<HTMLInputElement>('filter').value.trim().toLowerCase();
  const isMatch = ({ schedule, hasFocus }: Row): boolean =>
    [schedule.name, ...labelsOf(schedule).map(([text]) => text)].join(' ').toLowerCase().includes(filter) ||
    hasFocus;
  const matching = [...rows.values()]
    .filter(isMatch)
    .sort((a, b) => a.rank - b.rank || compare(a.schedule.name, b.schedule.name));
  const shown = matching.filter((row, at) => at < limit || row.isHeld);
  for (const row of shown) row.draw(view);
  arrange(
    find('schedules'),
    shown.map(({ element }) => element),
  );
  find('more').hidden = shown.length === rows.size;
  find('show-all').hidden = shown.length === matching.length;
  show('shown', `Showing ${number(shown.length)} of ${count(rows.size, 'schedule')}`);
}

/** Schedules in trouble come first, and then paused ones, which are easy to forget. */
function rankOf(schedule: ScheduleReport): number {
  const trouble = troubleOf(schedule);
  if (trouble !== null) return trouble[1] === 'bad' ? 0 : 1;
  if (schedule.unreadable !== undefined) return 1;
  return schedule.pausedAtMs === undefined ? 3 : 2;
}

show('legend', ...drawLegend());
find('filter').addEventListener('input', refresh);
find('show-all').addEventListener('click', () => {
  limit = Number.POSITIVE_INFINITY;
  refresh();
  find('schedules').children[FIRST_ROWS]?.querySelector('button')?.focus({ preventScroll: true });
});
