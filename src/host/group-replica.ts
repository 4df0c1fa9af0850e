import type { RaftCore } from '../core/core.js';
import type { RaftError } from '../core/errors.js';
import type { RaftEvents } from '../core/events.js';
import type { Output, SaveOutput } from '../core/outputs.js';
import { RaftPeerSet } from '../core/peer-set.js';
import type { SharedLease } from '../core/shared-lease.js';
import { notRunning } from '../runtime/errors.js';
import { type DurableOutput, Mailbox } from '../runtime/mailbox.js';
import type { RpcClient } from '../runtime/rpc-client.js';
import type { DeadlineHeap, HeapItem } from './deadline-heap.js';
import type { RemoteLeader } from './heartbeats/remote-leader.js';
import type { ResolvedHostOptions } from './host-options.js';
import type { SaveBatcher } from './save-batcher.js';

/** The peers of a group. Their events go straight to its seat, which saves a listener for each of thousands of groups. */
export class GroupPeers extends RaftPeerSet {
  replica: GroupReplica | null = null;

  override emit(name: keyof RaftEvents, ...[event]: readonly unknown[]): boolean {
    this.replica?.note(name, event);
    return true;
  }

  /** A former leader that is known to be gone is not asked for its state: thousands of groups would do that after its crash. */
  override output(output: Output): void {
    const isForFormerLeader = output.type === 'fetchPeer' && output.id === undefined;
    if (isForFormerLeader && this.replica?.isDown(output.from) === true) this.fetchFailed(output.from);
    else super.output(output);
  }
}

/** A running host, as its seats and its messages to other hosts see it. */
export interface RunningHost {
  readonly options: ResolvedHostOptions;
  readonly requests: RpcClient;
  readonly saveBatcher: SaveBatcher;
  readonly replicas: ReadonlyMap<string, GroupReplica>;
  readonly heartbeats: {
    sync(replica: GroupReplica): void;
    isDown(ip: string): boolean;
    readonly isAnyDown: boolean;
  };
  /** Whether it takes input: until its stop, or a failure. */
  readonly isRunning: boolean;
  readonly lease: SharedLease;
  now(): number;
  /** Sends requests of a core. */
  send(replica: GroupReplica, output: Output): void;
  /** Called after each input of a core, and after each save. */
  changed(replica: GroupReplica): void;
  /** Gives a group that rests its news, and its own deadline again. */
  wake(replica: GroupReplica): void;
  /** Ends the leases that are over. */
  expireLeases(now: number): void;
  /** Called when requests were answered or refused, so that there may be room for others. */
  onReplies(): void;
  /** Stops the host, because a save or an assertion failed. */
  fail(cause: unknown): void;
}

/** The group that a seat belongs to. */
export interface ReplicaOwner {
  readonly name: string;
  move(to: string): void;
  lost(): void;
  tell(name: keyof RaftEvents, event: unknown): void;
}

/** The core of a group, from the start of the host, or from when it joins the group, until the end of that. */
export class GroupReplica extends Mailbox implements HeapItem {
  readonly name: string;
  due: number = Infinity;
  heapIndex = -1;
  /** The heap that contains its deadline. */
  deadlines: DeadlineHeap<GroupReplica> | null = null;
  /** Whether it is in no heap, because it shares the deadline of others; see `Resting`. */
  isIdle = false;
  /** The host whose beats stand for those of this group, while it follows it. */
  follows: RemoteLeader | null = null;
  /** The version of the list of led groups that added it; 0 while it is not led here. */
  ledVersion = 0;
  pendingRequests = 0;
  /** The number of the newest message of other hosts that the core got. */
  syncedSequence = 0;
  /** The outcome of its latest transfer request; set by the host. */
  transfer: Promise<RaftError | null> | null = null;
  readonly #host: RunningHost;
  readonly #group: ReplicaOwner;

  constructor(core: RaftCore, host: RunningHost, group: ReplicaOwner) {
    super(core);
    this.name = group.name;
    this.#host = host;
    this.#group = group;
  }

  /** Whether this peer leads the group, computed from the clock at the call. */
  override isLeader(): boolean {
    if (!this.isRunning || this.core.peers.self.state !== 'LEADER') return false;
    const now = this.#host.now();
    if (!this.isSaving) this.#host.heartbeats.sync(this);
    return this.isRunning && this.core.isLeader(now);
  }

  /** How many ms of this peer's lease are left; 0 if it does not lead. */
  leaseLeftMs(): number {
    return this.isLeader() ? this.core.leaseLeftMs(this.#host.now()) : 0;
  }

  isDown(ip: string): boolean {
    return this.#host.heartbeats.isDown(ip);
  }

  /** Hands this leadership over to `to`, once its jobs have ended. */
  move(to: string): void {
    this.#group.move(to);
  }

  /** Passes an event of the core to the group, once everything that it depends on is saved and sent. */
  note(name: keyof RaftEvents, event: unknown): void {
    if (name === 'leaderLost') this.#group.lost();
    this.afterwards(() => this.#group.tell(name, event), name === 'leaderLost');
  }

  /** Takes no more input, and rejects everything that waits. Of the waiting events only the loss of a leader is still emitted. */
  stop(): void {
    this.close();
    this.emitOwed();
  }

  protected override async lastTransfer(): Promise<RaftError | null> {
    return this.transfer;
  }

  protected override now(): number {
    this.#host.heartbeats.sync(this);
    return this.#host.now();
  }

  protected override keep(output: DurableOutput): Promise<void> {
    return this.#host.saveBatcher.save(this.name, (output as SaveOutput).state);
  }

  protected override carryOut(output: Exclude<Output, DurableOutput>): void {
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
