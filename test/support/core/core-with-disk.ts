import {
  type Member,
  type NacosDatum,
  NacosDatums,
  RaftCore,
  type RaftCoreOptions,
  RaftPeerSet,
  Registry,
  type RegistryLimits,
  type RulesName,
  type StoredState,
} from 'raftbeat';
import type { AnswerOutput, SaveOutput } from '../../../src/core/outputs.ts';
import { NO_DATA, type StoredData } from '../../../src/core/registry/datum.ts';
import { copyChanges, RegistryState } from '../../../src/runtime/store/registry-state.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';

export interface CoreOptions
  extends Partial<Omit<RaftCoreOptions, 'peers' | 'stored' | 'registry' | 'nacosDatums'>> {
  readonly rules?: RulesName;
  /** The limits of the registry. If they are omitted, the core has no registry. */
  readonly registry?: Partial<RegistryLimits> | undefined;
  /** The stored datums under the Nacos rules. */
  readonly nacosDatums?: readonly NacosDatum[];
  /** The registry data on the disk at the start. @default the data in `stored` */
  readonly data?: StoredData;
}

/** The outcome of a write, a read or a membership change. */
export type Result = AnswerOutput['result'];

/**
 * A real core with an in-memory disk, for one process lifetime. Tests decide when its outputs run. The
 * playground bundles this file for a browser, so it must not import Node modules or vitest.
 */
export class CoreWithDisk {
  readonly ip: string;
  readonly core: RaftCore;
  /** The election state on the disk, or null if the store is empty. */
  disk: StoredState | null;
  /** The registry data on the disk, or null if the core has no registry. */
  diskData: RegistryState | null;
  readonly #callers = new Map<number, (result: Result) => void>();

  constructor(
    ip: string,
    members: readonly (string | Member)[],
    stored: Stored | null,
    options: CoreOptions,
  ) {
    const { data: storedData = NO_DATA, ...state } = stored ?? {};
    const { rules = 'raftbeat', registry: limits, nacosDatums, data = storedData, ...rest } = options;
    this.ip = ip;
    this.disk = stored === null ? null : (state as StoredState);
    this.diskData = limits === undefined ? null : load(data);
    this.core = new RaftCore({
      random: () => 0,
      ...rest,
      peers: new RaftPeerSet({ local: ip, members, rules }),
      stored: this.disk,
      registry: limits && ((host) => new Registry(host, { stored: this.diskData?.copy(), limits })),
      nacosDatums: rules === 'nacos' ? (host) => new NacosDatums(host, nacosDatums) : undefined,
    });
  }

  /** The store's contents, as a restart would load them. */
  get stored(): Stored | null {
    if (this.disk === null || this.diskData === null) return this.disk;
    return { ...this.disk, data: this.diskData.copy() };
  }

  /** Writes a save to the disk without telling the core, as happens just before a crash. */
  write({ state, data }: SaveOutput): void {
    this.disk = state;
    if (data === undefined || this.diskData === null) return;
    this.diskData.check(data);
    this.diskData = this.diskData.change(copyChanges(data));
  }

  /** Writes a save to the disk, and tells the core that the save is durable. */
  completeSave(save: SaveOutput, now: number): void {
    this.write(save);
    this.core.saved(save.state, now, save.data);
  }

  /** Registers a callback for the outcome of a call, and returns the id that the call must use. */
  newCall(onResult: (result: Result) => void): number {
    const id = this.#callers.size + 1;
    this.#callers.set(id, onResult);
    return id;
  }

  /**
   * Passes an outcome to its callback. The callback stays registered, so that tests can detect a second
   * outcome.
   */
  completeCall({ id, result }: AnswerOutput): void {
    this.#callers.get(id)?.(result);
  }
}

function load({ base, tail }: StoredData): RegistryState {
  return new RegistryState({ ...base, datums: new Map(base.datums) }).change({ append: [...tail] });
}
