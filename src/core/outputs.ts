import type { RaftError } from './errors.ts';
import type { RaftRequest } from './messages.ts';
import type { NacosDatum } from './nacos/messages.ts';
import type { DataChanges } from './registry/datum.ts';
import type { DatumChange } from './registry/datums.ts';
import type { ReadReply, WriteReply } from './registry/messages.ts';

/** The election state that must survive a restart to prevent split brain. */
export interface StoredState {
  readonly term: number;
  readonly voteFor: string | null;
  /**
   * The longest time for which this node has promised a leader not to elect another node, in milliseconds.
   * After a restart, the node waits at least this long before voting. A cluster's only voter resets it to 0
   * when it campaigns.
   */
  readonly promisedMs: number;
  /**
   * A random store id, set while this node is a learner because it lost its store in a cluster that holds
   * data.
   */
  readonly learner?: number;
}

/** Persist `state` and `data`, then call `RaftCore.saved(state, now, data)`. */
export interface SaveOutput {
  readonly type: 'save';
  readonly state: StoredState;
  readonly data?: DataChanges;
}

/**
 * Send `request` to every node in `to`. Pass replies to the matching `RaftCore` method, and failures to
 * `requestFailed`.
 */
export interface SendOutput {
  readonly type: 'send';
  readonly to: readonly string[];
  readonly request: RaftRequest;
}

/** Call `getPeer` on the node `from`. Pass the reply to `receivedPeer`, or the failure to `requestFailed`. */
export interface FetchPeerOutput {
  readonly type: 'fetchPeer';
  readonly from: string;
  /**
   * A random id that identifies this process. It is set only while this node recovers from an empty store or
   * founds a cluster. When you call the peer's `getPeer`, pass this value as `id` and the local node id as
   * `sender`.
   */
  readonly id?: number;
}

/**
 * The store may compact the committed batches up to `seq` into its snapshot. Later outputs need not wait for
 * this.
 */
export interface FoldOutput {
  readonly type: 'fold';
  readonly seq: number;
}

/** Complete the write or read identified by `id` with `result`. */
export interface AnswerOutput {
  readonly type: 'answer';
  readonly id: number;
  readonly result: WriteReply | ReadReply | RaftError;
}

/** Notify listeners of committed changes, in order. */
export interface ChangesOutput {
  readonly type: 'changes';
  readonly changes: readonly DatumChange[];
}

/**
 * Nacos rules only: notify listeners that `key` was set, or was removed if `datum` is null. Persist the
 * change if `isStored` is true.
 */
export interface NacosDatumOutput {
  readonly type: 'nacosDatum';
  readonly key: string;
  readonly datum: NacosDatum | null;
  readonly isStored: boolean;
}

/** Nacos rules only: a publish reached a quorum (`error` is null) or timed out. */
export interface NacosWrittenOutput {
  readonly type: 'nacosWritten';
  readonly write: number;
  readonly error: RaftError | null;
}

/** Nacos rules only: warn the operator that this node cannot fetch some of the leader's data. */
export interface NacosLacksOutput {
  readonly type: 'nacosLacks';
  readonly message: string;
}

/**
 * A side effect that the driver performs for the core. Execute outputs in order, even when they come from
 * different inputs.
 *
 * A `save` must be durable before you execute later outputs or send the input's reply or rejection. Otherwise
 * a node that crashes can vote twice in one term (D4). If a save fails, discard the remaining outputs and
 * stop the node.
 *
 * While a save is pending, every input that produces a reply queues another save, so that its reply also
 * waits until the state is durable.
 */
export type Output =
  | SaveOutput
  | SendOutput
  | FetchPeerOutput
  | FoldOutput
  | AnswerOutput
  | ChangesOutput
  | NacosDatumOutput
  | NacosLacksOutput
  | NacosWrittenOutput;
