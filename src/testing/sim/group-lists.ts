import type { Beats } from '../../core/messages.ts';
import type { Report } from './checks.ts';

/** The groups that a host leads, and its term in each. */
export type GroupList = ReadonlyMap<string, number>;

const NO_LIST: GroupList = new Map();

/** Reconstructs, from messages alone, which groups each coalesced heartbeat covers. */
export class GroupLists {
  readonly #report: Report;
  readonly #lists = new Map<string, GroupList>();

  constructor(report: Report) {
    this.#report = report;
  }

  /** Records an outgoing heartbeat and returns the groups that it covers. */
  onSent(beats: Beats): GroupList {
    const { ip, since, version, led, unled } = beats;
    const base = since === 0 ? NO_LIST : this.#lists.get(nameOf(beats, since));
    if (base === undefined)
      this.#report('ERROR', ip, `sends a group list delta against version ${since}, which it never sent`);
    const list = new Map(base);
    for (const group of unled) list.delete(group);
    for (const { group, term } of led) list.set(group, term);
    const known = this.#lists.get(nameOf(beats));
    if (known !== undefined && show(known) !== show(list))
      this.#report(
        'ERROR',
        ip,
        `sends group list ${show(list)} as version ${version}, which was ${show(known)}`,
      );
    this.#lists.set(nameOf(beats), list);
    return list;
  }

  /** Returns the groups covered by a heartbeat that was recorded earlier. */
  coveredBy(beats: Beats): GroupList {
    return this.#lists.get(nameOf(beats)) ?? NO_LIST;
  }
}

function nameOf({ ip, process, version }: Beats, other: number = version): string {
  return `${ip} ${process} ${other}`;
}

function show(list: GroupList): string {
  return JSON.stringify([...list].sort(([a], [b]) => (a < b ? -1 : 1)));
}
