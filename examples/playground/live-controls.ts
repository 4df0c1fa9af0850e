import { html, part, write } from './dom.ts';
import type { Live } from './live.ts';
import type { Palette } from './palette.ts';
import { leaderOf } from './picture.ts';
import { type Run, SIZES } from './run.ts';
import { Timeline } from './timeline.ts';
import { tourText } from './tour.ts';

const LOG_LINES = 60;
/** The text that tells the user which safety guarantees the simulator checks. */
const CHECKED =
  'Checked continuously: at most one winner per term, no split brain, terms never ' +
  'decrease, and one vote per node per term.';

export interface LiveCommands {
  /** Starts another run. */
  open(run: Pick<Run, 'seed' | 'peers'>): void;
  seek(at: number): void;
}

/** The seed and cluster size inputs, the timeline and the event log. */
export class LiveControls {
  readonly #seed = part('seed', HTMLInputElement);
  readonly #peers = part('peers', HTMLSelectElement);
  readonly #time = part('time', HTMLInputElement);
  readonly #log = part('log', HTMLElement);
  readonly #checks = part('checks', HTMLElement);
  readonly #tour = part('tour', HTMLElement);
  readonly #timeline: Timeline;
  #shownLog = '';

  constructor(palette: Palette, { open, seek }: LiveCommands) {
    this.#timeline = new Timeline(part('timeline', HTMLCanvasElement), palette, seek);
    for (const size of SIZES) this.#peers.append(html('option', { value: String(size) }, String(size)));
    const openChosen = (): void => open({ seed: this.#seed.valueAsNumber, peers: Number(this.#peers.value) });
    this.#seed.addEventListener('change', () => {
      if (this.#seed.checkValidity() && this.#seed.value !== '') openChosen();
    });
    this.#peers.addEventListener('change', openChosen);
    part('new-seed', HTMLButtonElement).addEventListener('click', () => {
      this.#seed.value = String(Math.floor(Math.random() * 1e6));
      openChosen();
    });
    this.#time.addEventListener('input', () => seek(this.#time.valueAsNumber));
  }

  /** Updates the inputs to match a newly opened run. */
  opened({ seed, peers }: Run): void {
    this.#seed.value = String(seed);
    this.#peers.value = String(peers);
  }

  draw(live: Live): void {
    const { cluster, now, furthest } = live;
    this.#timeline.draw(cluster, live.actions);
    this.#time.max = String(furthest);
    this.#time.value = String(now);
    this.#time.setAttribute('aria-valuetext', `${now} ms`);
    const { violations } = cluster.sim.state;
    const [broken] = violations;
    write(
      this.#checks,
      broken === undefined
        ? `${CHECKED} Run hash: ${cluster.fingerprint}`
        : `Guarantee ${broken.check} was violated: ${broken.what}`,
    );
    this.#checks.dataset['broken'] = String(broken !== undefined);
    write(this.#tour, tourText(live));
    this.#drawLog(live);
  }

  #drawLog({ cluster }: Live): void {
    const { entries } = cluster.sim.state.timeline;
    const last = entries.at(-1);
    const shown = `${entries.length} ${last?.at} ${last?.who} ${last?.what}`;
    if (shown === this.#shownLog) return;
    this.#shownLog = shown;
    this.#log.replaceChildren(
      ...entries
        .slice(-LOG_LINES)
        .reverse()
        .map(({ at, who, what }) => {
          const whose = html('b', {}, who === '' ? '' : who);
          return html('li', {}, html('span', {}, (at / 1_000).toFixed(3)), whose, html('span', {}, what));
        }),
    );
  }
}

export function leaderText(picture: Parameters<typeof leaderOf>[0]): string {
  const leader = leaderOf(picture);
  return leader === null ? 'No leader' : `${leader.ip} is the leader in term ${leader.term}`;
}
