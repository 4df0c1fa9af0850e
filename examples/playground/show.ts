import type { Picture } from './picture.ts';

/** Something that can be played: a run of a cluster, or a scenario. */
export interface Show {
  readonly picture: Picture;
  /** Advances by `realMs` of real time. Returns false at the end. */
  advance(realMs: number): Promise<boolean>;
  /** Advances to the next event. */
  step(): Promise<void>;
  back(): Promise<void>;
  restart(): Promise<void>;
}
