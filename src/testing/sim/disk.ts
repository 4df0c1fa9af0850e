import type { StoredState } from '../../core/outputs.ts';
import type { DataChanges } from '../../core/registry/datum.ts';
import type { GroupStore } from '../../host/group-store.ts';
import type { RaftStore, Stored } from '../../runtime/store/store.ts';
import type { DataChecker } from './data-checker.ts';
import { HeldData } from './held-data.ts';
import type { SimRandom } from './random.ts';
import type { SimRuntime } from './runtime.ts';
import type { Scheduler } from './scheduler.ts';

interface DiskWrite {
  /** Makes the write durable. */
  readonly persist: () => void;
  /** Notifies the process. Resolves after the resulting microtasks have run. */
  readonly done: (error: Error | null) => Promise<void> | undefined;
}

/** A simulated disk. It outlives processes and keeps every acknowledged write until it is wiped. */
export class SimDisk {
  /** Durable state by group name. A `RaftNode` uses the empty name. */
  readonly #states = new Map<string, StoredState>();
  /** Durable registry data, if any. The snapshot may lag behind the commit point. */
  data: HeldData | null;
  /**
   * If set, the next write fails. The value says whether the disk then holds the former state or the new one.
   */
  nextWriteFailure: 'keepsFormer' | 'keepsNew' | null = null;
  /** Added to the duration of every write, in ms. */
  delayMs = 0;
  /** Called when a state becomes durable. `group` is empty for a `RaftNode`. */
  onDurable: (group: string, former: StoredState | null, state: StoredState, changes?: DataChanges) => void =
    () => {};
  onWrite: () => void = () => {};
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #snapshotProbability: number;
  #stalls = 0;
  #write: DiskWrite | null = null;
  /** Resolves when the latest write settles. */
  #written: Promise<void> = Promise.resolve();

  /**
   * @param groups The groups that start with `content`.
   * @param snapshotProbability The probability that a commit advances the durable snapshot.
   */
  constructor(
    scheduler: Scheduler,
    random: SimRandom,
    content: Stored | null,
    groups: readonly string[] = [''],
    snapshotProbability: number = 0.2,
  ) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#snapshotProbability = snapshotProbability;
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

  /**
   * Returns a store on this disk. It notifies `dataChecker` of everything that the process loads, saves and
   * commits.
   */
  open(runtime: SimRuntime, dataChecker: DataChecker | null): RaftStore {
    return {
      durable: true,
      open: async () => {
        const stored = this.#read();
        dataChecker?.onOpen(stored);
        return stored;
      },
      save: (state, changes) => {
        if (changes !== undefined) dataChecker?.onSave(state, changes);
        const saved = { ...state };
        const written = this.#beginWrite(runtime, () => {
          if (changes !== undefined) this.data = (this.data ?? new HeldData()).changed(changes);
          this.#persist('', saved, changes);
        });
        written.catch(() => dataChecker?.onFailure());
        return written;
      },
      fold: (seq) => {
        this.#fold(seq);
        dataChecker?.onApply(seq);
      },
      close: () => this.#waitForWrites(),
    };
  }

  openGroups(runtime: SimRuntime): GroupStore {
    return {
      durable: true,
      open: async () => new Map(this.#states),
      save: (states) => {
        const saved = [...states];
        return this.#beginWrite(runtime, () => {
          for (const [group, state] of saved) this.#persist(group, state);
        });
      },
      close: () => this.#waitForWrites(),
    };
  }

  /** Completes or discards the write in flight. */
  crash(losesUnsaved: boolean): void {
    const write = this.#write;
    this.#write = null;
    if (!losesUnsaved) write?.persist();
  }

  wipe(): void {
    this.#write = null;
    this.#states.clear();
    this.data = null;
  }

  /** Holds back all writes until the matching call to `resume`. */
  stall(): void {
    this.#stalls++;
  }

  resume(): void {
    this.#stalls--;
    const write = this.#write;
    if (this.#stalls === 0 && write !== null) this.#scheduleCompletion(write);
  }

  #read(): Stored | null {
    const state = this.stateOf('');
    if (state === null) return null;
    return this.data === null ? { ...state } : { ...state, data: this.data.copy() };
  }

  /**
   * Waits for the write in flight. A store must wait before it closes. Otherwise the write could complete
   * after the next process has read the disk.
   */
  async #waitForWrites(): Promise<void> {
    while (this.#write !== null) await this.#written;
  }

  #persist(group: string, state: StoredState, changes?: DataChanges): void {
    const former = this.stateOf(group);
    this.#states.set(group, state);
    this.onDurable(group, former, state, changes);
  }

  #beginWrite(runtime: SimRuntime, persist: DiskWrite['persist']): Promise<void> {
    const written = new Promise<void>((resolve, reject) => {
      const done: DiskWrite['done'] = (error) => runtime.post(error === null ? resolve : () => reject(error));
      this.#write = { persist, done };
      this.onWrite();
      if (this.#stalls === 0) this.#scheduleCompletion(this.#write);
    });
    this.#written = written.catch(() => {});
    return written;
  }

  /**
   * Applies a random part of the committed log to the snapshot, because a real store may apply its log
   * lazily.
   */
  #fold(seq: number): void {
    const { data } = this;
    if (data === null || !this.#random.chance(this.#snapshotProbability)) return;
    data.fold(data.revision.seq + this.#random.below(seq - data.revision.seq + 1));
  }

  #scheduleCompletion(write: DiskWrite): void {
    const slow = this.#random.chance(0.05);
    const ms = slow ? this.#random.skewed(1, 30) : this.#random.between(0.05, 1);
    this.#scheduler.after(this.delayMs + ms, () =>
      this.#write === write && this.#stalls === 0 ? this.#finish(write) : undefined,
    );
  }

  #finish(write: DiskWrite): Promise<void> | undefined {
    const failure = this.nextWriteFailure;
    this.#write = null;
    this.nextWriteFailure = null;
    if (failure !== 'keepsFormer') write.persist();
    return write.done(failure === null ? null : new Error('the disk failed'));
  }
}
