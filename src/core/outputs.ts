import type { RaftError } from './errors.js';
import type { RaftRequest } from './messages.js';
import type { NacosDatum } from './nacos/messages.js';
import type { DataChanges } from './registry/datum.js';
import type { DatumChange } from './registry/datums.js';
import type { ReadReply, WriteReply } from './registry/messages.js';

/** The state that a peer must never forget, or two leaders are possible. */
export interface StoredState {
  readonly term: number;
  readonly voteFor: string | null;
  /** The longest time in ms for which this peer ever promised to elect nobody else. After a start it waits that long. */
  readonly promisedMs: number;
  /** A random id, present while this peer only learns, because it found its store empty in a cluster that holds data. */
  readonly learner?: number;
}

/** Save `state`, and `data` with it, to disk, then call `RaftCore.saved(state, now, data)`. */
export interface SaveOutput {
  readonly type: 'save';
  readonly state: StoredState;
  readonly data?: DataChanges;
}

/**
 * Send `request` to each of `to`. Pass each answer to the matching method of `RaftCore`, and each failure to `requestFailed`.
 */
export interface SendOutput {
  readonly type: 'send';
  readonly to: readonly string[];
  readonly request: RaftRequest;
}

/** Ask `from` for its own state (`getPeer`). Pass the answer to `receivedPeer`, and a failure to `requestFailed`. */
export interface FetchPeerOutput {
  readonly type: 'fetchPeer';
  readonly from: string;
  /** Present if this peer recovers from an empty store. Pass it to the peer's `getPeer`, with this node's id as `sender`. */
  readonly id?: number;
}

/** All batches up to `seq` are committed: the store may merge them. Nothing waits for that. */
export interface FoldOutput {
  readonly type: 'fold';
  readonly seq: number;
}

/** Return `result` to the caller of the write or read `id`. */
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

/** Under the rules of Nacos: `key` changed, or was removed (null). Notify listeners, and store it if `isStored`. */
export interface NacosDatumOutput {
  readonly type: 'nacosDatum';
  readonly key: string;
  readonly datum: NacosDatum | null;
  readonly isStored: boolean;
}

/** Under the rules of Nacos: a publication has reached a majority (`error` is null), or has not in time. */
export interface NacosWrittenOutput {
  readonly type: 'nacosWritten';
  readonly write: number;
  readonly error: RaftError | null;
}

/** Under the rules of Nacos: warn the operator that this peer cannot get data that its leader holds. */
export interface NacosLacksOutput {
  readonly type: 'nacosLacks';
  readonly message: string;
}

/**
 * The work that the caller must do for the core, in this order, also across inputs.
 *
 * After a `save`, wait until it is on disk before you carry out the outputs behind it, and before you send the reply or refusal
 * of the call that caused it. Otherwise a peer that crashes can vote twice in one term (D4). If a save fails, discard the rest
 * and stop the peer. A call with a reply queues another save while one is running, so that this reply waits, too.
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
