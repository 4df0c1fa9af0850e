import type { Show } from './show.ts';

/** Caps the frame duration, in ms, so that time does not jump after the tab was hidden. */
const MAX_FRAME_MS = 100;

export interface PlayerHooks {
  /** Called when the picture may have changed. */
  draw(): void;
  /** Called when playback reaches the end. */
  paused(): void;
  /** Called when a task throws. */
  failed(error: unknown): void;
}

/**
 * Drives playback frame by frame. Tasks run one at a time, and nothing is drawn while one is in
 * progress.
 */
export class Player<Shown extends Show> {
  isPlaying = false;
  #show: Shown;
  #work: Promise<void> = Promise.resolve();
  /** The number of queued or running tasks. */
  #pendingTasks = 0;
  #isAdvancing = false;
  #needsDraw = true;
  #lastAt = 0;
  readonly #hooks: PlayerHooks;

  constructor(show: Shown, hooks: PlayerHooks) {
    this.#show = show;
    this.#hooks = hooks;
    requestAnimationFrame(this.#frame);
  }

  get show(): Shown {
    return this.#show;
  }

  open(show: Shown): void {
    this.#show = show;
    this.isPlaying = false;
    this.redraw();
  }

  redraw(): void {
    this.#needsDraw = true;
  }

  /** Runs a task after all earlier ones. */
  do(work: () => Promise<void>): Promise<void> {
    this.#pendingTasks++;
    this.#work = this.#work
      .then(work)
      .catch((error: unknown) => this.#hooks.failed(error))
      .then(() => {
        this.#pendingTasks--;
        this.redraw();
      });
    return this.#work;
  }

  readonly #frame = (at: number): void => {
    const ms = Math.min(MAX_FRAME_MS, at - this.#lastAt);
    this.#lastAt = at;
    if (this.#needsDraw && this.#pendingTasks === 0) {
      this.#needsDraw = false;
      this.#hooks.draw();
    }
    if (this.isPlaying && !this.#isAdvancing) this.#advance(ms);
    requestAnimationFrame(this.#frame);
  };

  #advance(ms: number): void {
    this.#isAdvancing = true;
    const advanced = this.do(async () => {
      if (!this.isPlaying || (await this.#show.advance(ms))) return;
      this.isPlaying = false;
      this.#hooks.paused();
    });
    void advanced.then(() => {
      this.#isAdvancing = false;
    });
  }
}
