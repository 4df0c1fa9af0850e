import type { PeerSnapshot } from '../peer.ts';

/** A Nacos value: a JSON object with service metadata or an instance list. */
export type NacosValue = Readonly<Record<string, unknown>>;

/** A versioned key-value pair in a Nacos cluster. */
export interface NacosDatum {
  readonly key: string;
  readonly value: NacosValue;
  /** The key's version, starting at 1. Despite its name, it is not a time. */
  readonly timestamp: number;
}

/** Fetches datums that a heartbeat listed. */
export interface NacosGet {
  readonly keys: readonly string[];
  /**
   * The leader's state as the requesting node knows it. The requester keeps this object so that it can read
   * the leader's term when the reply arrives; that term may have changed in the meantime. The receiver does
   * not use this field.
   */
  readonly leader?: { readonly term: number };
}

/** Replicates a published value from the leader to a follower. */
export interface NacosCommit {
  readonly datum: NacosDatum;
  /** The leader's state, with the term already raised for this publish (section 5). */
  readonly source: PeerSnapshot;
}

/** Replicates a removal from the leader to a follower. */
export interface NacosDelete {
  readonly key: string;
  readonly source: PeerSnapshot;
}

/** Publishes a value. A follower forwards it to the leader. */
export interface NacosPublish {
  readonly key: string;
  readonly value: NacosValue;
  /** Set by the forwarding node, so that a request is forwarded at most once. */
  readonly forwarded?: boolean;
}

/** Removes a key. A follower forwards it to the leader. */
export interface NacosRemove {
  readonly key: string;
  readonly forwarded?: boolean;
}

/** The data requests that exist only with `rules: 'nacos'`. */
export type NacosRequest =
  | ({ readonly type: 'nacosGet' } & NacosGet)
  | ({ readonly type: 'nacosCommit' } & NacosCommit)
  | ({ readonly type: 'nacosDelete' } & NacosDelete)
  | ({ readonly type: 'nacosPublish' } & NacosPublish)
  | ({ readonly type: 'nacosRemove' } & NacosRemove);

/**
 * The reply to a `nacosGet` request. The datums are in the order of the requested keys, with null for a
 * missing or malformed datum.
 */
export interface NacosDatumsReply {
  readonly datums: readonly (NacosDatum | null)[];
}

/** The success reply to every other Nacos data request. */
export interface NacosDoneReply {
  readonly done: true;
}
