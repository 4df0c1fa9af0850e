import type { Activation } from '../activation.ts';
import type { State } from '../state/state.ts';

/**
 * Remembers whether this instance still has to make the run of `firstRun: 'at-startup'` for one schedule name. The
 * end of standing by counts as a startup.
 */
export class StartupRun {
  readonly #activation: Activation;
  /** The `Activation.since` for which the run was made or dropped. */
  #endedFor: number | null = null;

  /** @param activation that of the name's first registration */
  constructor(activation: Activation) {
    this.#activation = activation;
  }

  get isPending(): boolean {
    return this.#endedFor !== this.#activation.since;
  }

  /**
   * Drops the run if `state` shows an attempt or a pause since the activation. Followers call this too, because
   * the state may be deleted before they lead. An earlier pause counts when it ends: until then, it could come from
   * the outdated registry of a node that has just restarted.
   */
  observe({ run, pausedAtMs, resumedAtMs }: State): void {
    const sinceMs = Math.floor(this.#activation.sinceMs);
    if ([run?.startedAtMs, pausedAtMs, resumedAtMs].some((ms) => ms !== undefined && ms >= sinceMs))
      this.end();
  }

  end(): void {
    this.#endedFor = this.#activation.since;
  }
}
