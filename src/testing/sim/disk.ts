import type { StoredState } from '../../core/outputs.js';
import type { DataChanges } from '../../core/registry/datum.js';
import type { GroupStore } from '../../host/group-store.js';
import type { RaftStore, Stored } from '../../runtime/store/store.js';
import { HeldData } from './held-data.js';
import type { SimHost } from './host.js';
import type { Mirror } from './mirror.js';
import type { SimRandom } from './random.js';
import type { Scheduler } from './scheduler.js';

interface Write {
  /** Makes what is written durable. */
  readonly keep: () => void;
  /** Notifies the process. Resolves when all immediate consequences are done. */
  readonly done: (error: Error | null) => Promise<void> | undefined;
}

/** The disk of one host, which outlives its processes. It never loses what it reported as durable. */
export class SimDisk {
  /** The durable states: that of a node under an empty name, or that of each group of a host. */
  readonly #states = new Map<string, StoredState>();
  /** The durable data of the registry; its base may be behind. Null if there never was any. */
  data: HeldData | null;
  /** The next write fails, and leaves the new state or the old one. */
  nextFails: 'keepsFormer' | 'keepsNew' | null = null;
  /** Called with each state when it becomes durable, and the one before; `group` is empty for a node. */
  onDurable: (group: string, former: StoredState | null, state: StoredState, changes?: DataChanges) => void =
    () => {};
  onWrite: () => void = () => {};
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #foldShare: number;
  #stalls = 0;
  #write: Write | null = null;
  /** Resolves when the last write is over. */
  #written: Promise<void> = Promise.resolve();

  /**
   * @param groups the names under which it holds `content`
   * @param foldShare how likely the base follows, part of the way at least, when batches are committed
   */
  constructor(
    scheduler: Scheduler,
    random: SimRandom,
    content: Stored | null,
    groups: readonly string[] = [''],
    foldShare: number = 0.2,
  ) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#foldShare = foldShare;
    const { data, ...state } = content ?? {};
    if (content !== null) for (const group of groups) this.#states.set(group, state as StoredState);
    this.data = data === undefined ? null : new HeldData(data);
  }

  stateOf(group: string): StoredState | null {
    return this.#states.get(group) ?? null;
  }

  get isWriting(): boolean {
    return this.#write !== null;
  }

  /** @param mirror follows everything that the process reads, saves and commits */
  open(host: SimHost, mirror: Mirror | null): RaftStore {
    return {
      durable: true,
      open: async () => {
        const stored = this.#read();
        mirror?.opens(stored);
        return stored;
      },
      save: (state, changes) => {
        if (changes !== undefined) mirror?.saves(state, changes);
        const saved = { ...state };
        const written = this.#begin(host, () => {
          if (changes !== undefined) this.data = (this.data ?? new HeldData()).changed(changes);
          this.#keep('', saved, changes);
        });
        written.catch(() => mirror?.fails());
        return written;
      },
      fold: (seq) => {
        this.#fold(seq);
        mirror?.folds(seq);
      },
      close: () => this.#idle(),
    };
  }

  openGroups(host: SimHost): GroupStore {
    return {
      durable: true,
      open: async () => new Map(this.#states),
      save: (states) => {
        const saved = [...states];
        return this.#begin(host, () => {
          for (const [group, state] of saved) this.#keep(group, state);
        });
      },
      close: () => this.#idle(),
    };
  }

  /** Ends the process. Writes that are not yet durable either become so, or are lost. */
  crash(losesUnsaved: boolean): void {
    const write = this.#write;
    this.#write = null;
    if (!losesUnsaved) write?.keep();
  }

  wipe(): void {
    this.#write = null;
    this.#states.clear();
    this.data = null;
  }

  /** Nothing becomes durable until the matching `resume`. */
  stall(): void {
    this.#stalls++;
  }

  resume(): void {
    this.#stalls--;
    const write = this.#write;
    if (this.#stalls === 0 && write !== null) this.#later(write);
  }

  #read(): Stored | null {
    const state = this.stateOf('');
    if (state === null) return null;
    return this.data === null ? { ...state } : { ...state, data: this.data.copy() };
  }

  /** A store is not closed during a write, which would otherwise become durable after the next process has read the disk. */
  async #idle(): Promise<void> {
    while (this.#write !== null) await this.#written;
  }

  #keep(group: string, state: StoredState, changes?: DataChanges): void {
    const former = this.stateOf(group);
    this.#states.set(group, state);
    this.onDurable(group, former, state, changes);
  }

  #begin(host: SimHost, keep: Write['keep']): Promise<void> {
    const written = new Promise<void>((resolve, reject) => {
      const done: Write['done'] = (error) => host.post(error === null ? resolve : () => reject(error));
      this.#write = { keep, done };
      this.onWrite();
      if (this.#stalls === 0) this.#later(this.#write);
    });
    this.#written = written.catch(() => {});
    return written;
  }

  /** The durable base may follow at any time, and seldom does at once. */
  #fold(seq: number): void {
    const { data } = this;
    if (data === null || !this.#random.chance(this.#foldShare)) return;
    data.fold(data.revision.seq + this.#random.below(seq - data.revision.seq + 1));
  }

  #later(write: Write): void {
    const slow = this.#random.chance(0.05);
    this.#scheduler.after(slow ? this.#random.skewed(1, 30) : this.#random.between(0.05, 1), () =>
      this.#write === write && this.#stalls === 0 ? this.#finish(write) : undefined,
    );
  }

  #finish(write: Write): Promise<void> | undefined {
    const fails = this.nextFails;
    this.#write = null;
    this.nextFails = null;
    if (fails !== 'keepsFormer') write.keep();
    return write.done(fails === null ? null : new Error('the disk failed'));
  }
}
