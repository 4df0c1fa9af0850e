import type { Selection } from './choices.ts';
import { part, write } from './dom.ts';
import { listenForKeys } from './keys.ts';
import { IPS } from './run.ts';
import type { Show } from './show.ts';

export interface TransportCommands {
  toggle(): void;
  /** Pauses, and then runs `work`. */
  pauseAndRun(work: (show: Show) => Promise<void>): void;
  speed(speed: number): void;
  select(selection: Selection): void;
}

/** The buttons and keys for play, step, back, restart and speed. */
export class Transport {
  readonly #speed = part('speed', HTMLSelectElement);
  readonly #playText = part('play-text', HTMLElement);

  constructor({ toggle, pauseAndRun, speed, select }: TransportCommands) {
    onClick('play', toggle);
    onClick('step', () => pauseAndRun((show) => show.step()));
    onClick('back', () => pauseAndRun((show) => show.back()));
    onClick('restart', () => pauseAndRun((show) => show.restart()));
    this.#speed.addEventListener('change', () => speed(this.speed));
    const click = (id: string) => () => part(id, HTMLButtonElement).click();
    listenForKeys({
      ' ': toggle,
      ArrowRight: click('step'),
      ArrowLeft: click('back'),
      Home: click('restart'),
      '+': () => this.#change(1),
      '-': () => this.#change(-1),
      Escape: () => select(null),
      ...Object.fromEntries(IPS.map((id, at) => [String(at + 1), () => select({ type: 'peer', id })])),
    });
  }

  /** The ratio of virtual time to real time. */
  get speed(): number {
    return Number(this.#speed.value);
  }

  draw(isPlaying: boolean): void {
    write(this.#playText, isPlaying ? 'Pause' : 'Play');
  }

  #change(by: number): void {
    const { options, selectedIndex } = this.#speed;
    this.#speed.selectedIndex = Math.min(options.length - 1, Math.max(0, selectedIndex + by));
    this.#speed.dispatchEvent(new Event('change'));
  }
}

export function onClick(id: string, run: () => void): void {
  part(id, HTMLButtonElement).addEventListener('click', run);
}
