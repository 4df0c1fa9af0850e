import type { RaftCore } from '../core/core.ts';
import type { RaftError } from '../core/errors.ts';
import type { MakeLeaderEvent, RaftEvents } from '../core/events.ts';
import type { Output, SaveOutput } from '../core/outputs.ts';
import { RaftPeerSet } from '../core/peer-set.ts';
import type { SharedLease } from '../core/shared-lease.ts';
import { allowedSuccessors } from '../core/successors.ts';
import { type DurableOutput, Mailbox } from '../runtime/driving/mailbox.ts';
import type { RpcClient } from '../runtime/driving/rpc-client.ts';
import { notRunning } from '../runtime/errors.ts';
import type { MessageChecker } from '../runtime/health/message-checker.ts';
import type { DeadlineHeap, HeapItem } from './deadline-heap.ts';
import type { RemoteLeader } from './heartbeats/remote-leader.ts';
import type { ResolvedHostOptions } from './host-options.ts';
import type { SaveBatcher } from './save-batcher.ts';

/**
 * A group's peer set. It passes events directly to the group driver, so that thousands of groups need no
 * listeners.
 */
export class GroupPeers extends RaftPeerSet {
  groupDriver: GroupDriver | null = null;

  override emit(name: keyof RaftEvents, ...[event]: readonly unknown[]): boolean {
    this.groupDriver?.queueEvent(name, event);
    return true;
  }

  /**
   * Drops a state request if it is addressed to a former leader that is known to be down. Otherwise thousands
   * of groups would each send a request to a crashed host.
   */
  override output(output: Output): void {
    const isForFormerLeader = output.type === 'fetchPeer' && output.id === undefined;
    if (isForFormerLeader && this.groupDriver?.isDown(output.from) === true) this.fetchFailed(output.from);
    else super.output(output);
  }
}

/** The parts of a running host that its group drivers, outboxes and heartbeats use. */
export interface RunningHost {
  readonly options: ResolvedHostOptions;
  readonly requests: RpcClient;
  readonly messages: MessageChecker;
  readonly saveBatcher: SaveBatcher;
  readonly groupDrivers: ReadonlyMap<string, GroupDriver>;
  readonly heartbeats: {
    sync(groupDriver: GroupDriver): void;
    syncUnlistedLeader(groupDriver: GroupDriver, now: number): void;
    isDown(ip: string): boolean;
    readonly isAnyDown: boolean;
  };
  /** False after the host has stopped or failed. */
  readonly isRunning: boolean;
  readonly lease: SharedLease;
  now(): number;
  /** Sends a core's requests. */
  send(groupDriver: GroupDriver, output: Output): void;
  /** Called after a group's core has processed an input, and after each save. */
  changed(groupDriver: GroupDriver): void;
  /**
   * If the group shares a deadline with other groups (see `IdleGroups`), updates its core with the heartbeats
   * that it has skipped, and gives the group its own deadline again.
   */
  wake(groupDriver: GroupDriver): void;
  /** Makes every group whose lease has expired step down. */
  expireLeases(now: number): void;
  /** Called when requests complete, which may free outbox capacity. */
  onReplies(): void;
  /** Stops the host, because a save or an assertion failed. */
  fail(cause: unknown): void;
}

/** What a group driver needs from its group. */
export interface GroupCallbacks {
  readonly name: string;
  readonly bootstrap: boolean;
  readonly hasFailedJob: boolean;
  rebalanceTo(to: string): boolean;
  onLeaderLost(): void;
  onSave(): void;
  dispatch(name: keyof RaftEvents, event: unknown): void;
}

/** A leadership transfer request. Its outcome is null if the successor accepted it. */
interface Transfer {
  readonly to: string;
  readonly outcome: Promise<RaftError | null>;
  wasElected: boolean;
}

/** Runs one group's core on this host, until the host stops or leaves the group. */
export class GroupDriver extends Mailbox implements HeapItem {
  readonly name: string;
  due: number = Infinity;
  heapIndex = -1;
  /** The heap that contains this group's deadline. */
  deadlines: DeadlineHeap<GroupDriver> | null = null;
  /** Whether this group shares a deadline instead of being in a heap; see `IdleGroups`. */
  isIdle = false;
  /** The host whose coalesced heartbeats cover this group, if any. */
  follows: RemoteLeader | null = null;
  /** The host whose heartbeats have timed out, until the group has a leader again. */
  timeout: { readonly host: RemoteLeader; readonly at: number } | null = null;
  /**
   * The version of the host's list of led groups (`CoalescedHeartbeats.led`) just after this group was added
   * to that list. The value is 0 if this host does not lead the group.
   */
  ledVersion = 0;
  pendingRequests = 0;
  /** The sequence number of the latest heartbeat or reply that the group's core has received. */
  syncedSequence = 0;
  /** The group's latest leadership transfer request. The host sets it. */
  transfer: Transfer | null = null;
  readonly #host: RunningHost;
  readonly #group: GroupCallbacks;

  constructor(core: RaftCore, host: RunningHost, group: GroupCallbacks) {
    super(core);
    this.name = group.name;
    this.#host = host;
    this.#group = group;
  }

  get bootstrap(): boolean {
    return this.#group.bootstrap;
  }

  /** Whether this host holds the group's lease right now. */
  override isLeader(): boolean {
    if (!this.isRunning || !this.core.peers.isProtocolLeader) return false;
    const now = this.#host.now();
    if (!this.isSaving) this.#host.heartbeats.sync(this);
    return this.isRunning && this.core.isLeader(now);
  }

  /** Milliseconds left on the lease, or 0 if this host is not the leader. */
  leaseLeftMs(): number {
    return this.isLeader() ? this.core.leaseLeftMs(this.#host.now()) : 0;
  }

  isDown(ip: string): boolean {
    return this.#host.heartbeats.isDown(ip);
  }

  /** Whether this host leads the group, and the host `ip` may take it over. */
  allowsSuccessor(ip: string): boolean {
    return this.isLeader() && allowedSuccessors(this.core).includes(ip);
  }

  get hasFailedJob(): boolean {
    return this.#group.hasFailedJob;
  }

  /** Starts a handover to the host `to`. Returns false if a handover is already in progress. */
  rebalanceTo(to: string): boolean {
    return this.#group.rebalanceTo(to);
  }

  /**
   * Queues a core event. The group receives the event after the related state has been saved and the related
   * requests have been sent.
   */
  queueEvent(name: keyof RaftEvents, event: unknown): void {
    if (name === 'leaderLost') this.#group.onLeaderLost();
    // If the successor is elected, it must have accepted the transfer, even if its reply was lost.
    if (name === 'makeLeader' && (event as MakeLeaderEvent).leader.ip === this.transfer?.to)
      this.transfer.wasElected = true;
    this.deferEvent(() => this.#group.dispatch(name, event), name === 'leaderLost');
  }

  /**
   * Stops accepting input and rejects pending requests. Of the queued events, only `leaderLost` is still
   * emitted.
   */
  stop(): void {
    this.close();
    this.emitFinalEvents();
  }

  override async lastTransfer(): Promise<RaftError | null> {
    const { transfer } = this;
    if (transfer === null) return null;
    const error = await transfer.outcome;
    return transfer.wasElected ? null : error;
  }

  protected override now(): number {
    this.#host.heartbeats.sync(this);
    const now = this.#host.now();
    this.#host.heartbeats.syncUnlistedLeader(this, now);
    return now;
  }

  protected override persist(output: DurableOutput): Promise<void> {
    this.#group.onSave();
    return this.#host.saveBatcher.save(this.name, (output as SaveOutput).state);
  }

  protected override execute(output: Exclude<Output, DurableOutput>): void {
    this.#host.send(this, output);
  }

  protected override changed(): void {
    this.#host.changed(this);
  }

  protected override failed(cause: unknown): void {
    this.#host.fail(cause);
  }

  protected override notRunning(): RaftError {
    return notRunning('group');
  }
}
