import type { RunningJobs } from '../../runtime/jobs/running-jobs.ts';

/** A switch that makes a handover or a stop wait while it is on. */
export class Hold {
  readonly #target: Pick<RunningJobs, 'hold'>;
  #release: (() => void) | null = null;

  constructor(target: Pick<RunningJobs, 'hold'>) {
    this.#target = target;
  }

  get isOn(): boolean {
    return this.#release !== null;
  }

  set(isOn: boolean): void {
    if (isOn) this.#release ??= this.#target.hold();
    else {
      this.#release?.();
      this.#release = null;
    }
  }
}
