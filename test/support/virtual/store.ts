import type { RaftStore, StoredState } from 'raftbeat';
import type { DataChanges } from '../../../src/core/registry/datum.ts';
import { copyChanges, RegistryState } from '../../../src/runtime/store/registry-state.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { IN_USE } from '../constants.ts';
import { type Fault, failing } from './fault.ts';

/** A base class for stores whose saves can hang until the test releases or fails them. */
export class HangingSaves {
  /** While this is true, saves hang until the test calls `release()` or `fail()`. */
  hangs = false;
  #hanging: { readonly done: () => void; readonly failed: (cause: unknown) => void }[] = [];

  /**
   * Calls `commit` and resolves. If `hangs` is set, the call to `commit` is delayed until `release()` is
   * called.
   */
  protected whenReleased(commit: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (): void => {
        commit();
        resolve();
      };
      if (this.hangs) this.#hanging.push({ done, failed: reject });
      else done();
    });
  }

  /** Completes the hanging saves, and stops later ones from hanging. */
  release(): void {
    this.hangs = false;
    for (const { done } of this.#hanging.splice(0)) done();
  }

  /** Rejects the hanging saves with `cause`, and stops later ones from hanging. */
  fail(cause: unknown): void {
    this.hangs = false;
    for (const { failed } of this.#hanging.splice(0)) failed(cause);
  }
}

/** A store that can be made to fail or to hang. */
export class TestStore extends HangingSaves implements RaftStore {
  readonly durable: boolean;
  /** The stored state. */
  state: StoredState | null;
  openFault: Fault | null = null;
  saveFault: Fault | null = null;
  closeFault: Fault | null = null;
  /** If set, `open()` waits for this promise. */
  openGate: Promise<void> | null = null;
  /** If set, `close()` waits for this promise. */
  closeGate: Promise<void> | null = null;
  opens = 0;
  closes = 0;
  isOpen = false;
  /** The state passed to each `save()` call, including the calls that failed. */
  readonly asked: StoredState[] = [];
  /** The stored registry data. */
  kept: RegistryState | null = null;

  constructor(state: StoredState | null = IN_USE, durable = false) {
    super();
    this.state = state;
    this.durable = durable;
  }

  async open(): Promise<Stored | null> {
    this.opens++;
    if (this.openFault !== null) return failing(this.openFault);
    await this.openGate;
    this.isOpen = true;
    if (this.state === null || this.kept === null) return this.state;
    return { ...this.state, data: this.kept.copy() };
  }

  save(state: StoredState, data?: DataChanges): Promise<void> {
    this.asked.push(state);
    if (this.saveFault !== null) return failing(this.saveFault);
    return this.whenReleased(() => this.#keep(state, data));
  }

  fold(seq: number): void {
    this.kept?.fold(seq);
  }

  #keep(state: StoredState, data: DataChanges | undefined): void {
    this.state = state;
    if (data === undefined) return;
    const kept = this.kept ?? new RegistryState();
    kept.check(data);
    this.kept = kept.change(copyChanges(data));
  }

  async close(): Promise<void> {
    this.closes++;
    this.isOpen = false;
    if (this.closeFault !== null) return failing(this.closeFault);
    await this.closeGate;
  }
}
