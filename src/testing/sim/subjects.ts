import type { Member } from '../../core/membership.ts';
import type { RaftHostOptions } from '../../host/host-options.ts';
import type { RaftNodeOptions } from '../../node/options.ts';
import type { AddPeerOptions, Published, WriteOptions } from '../../node/registry/client.ts';
import type { Datum, DatumListener, KeyPattern } from '../../node/registry/watchers.ts';
import type { Elector } from '../../runtime/elector.ts';
import type { Health } from '../../wire/metrics-reply.ts';

/** What the simulator needs from both a `RaftNode` and a `RaftGroup`. */
export interface SimPeer extends Pick<Elector, 'state' | 'term' | 'leader' | 'isLeader' | 'whileLeader'> {
  /** Unlike `Elector.resign`, this method accepts a successor and returns the successor's id. */
  resign(to?: string): Promise<string>;
  // biome-ignore lint/suspicious/noExplicitAny: the event types may come from another build of the library
  on(name: any, listener: (event: any) => void): unknown;
}

/** What the simulator needs from both a `RaftNode` and a `RaftHost`. */
export interface SimRunner {
  start(): Promise<void>;
  stop(): Promise<void>;
  metrics?(): { readonly ip: string; readonly health: Health };
  // biome-ignore lint/suspicious/noExplicitAny: the event types may come from another build of the library
  on(name: any, listener: (event: any) => void): unknown;
}

/** What the simulator needs from a `RaftNode`. */
export interface SimNode extends SimPeer, SimRunner {
  readonly members?: readonly Required<Member>[];
  publish(key: string, value: unknown, options?: WriteOptions): Promise<Published>;
  remove(key: string, options?: WriteOptions): Promise<boolean>;
  readDatum(key: string): Promise<Datum | null>;
  getDatum(key: string): Datum | null;
  keys(prefix?: string): readonly string[];
  listen(pattern: KeyPattern, listener: DatumListener): void;
  addPeer(ip: string, options?: AddPeerOptions): Promise<void>;
  promote(ip: string): Promise<void>;
  removePeer(ip: string): Promise<void>;
}

/** What the simulator needs from a `RaftGroup`. */
export interface SimGroup extends SimPeer {
  leave(): Promise<void>;
}

/** What the simulator needs from a `RaftHost`. */
export interface SimGroupHost extends SimRunner {
  group(name: string): SimGroup;
}

/** A constructor compatible with `RaftNode`. */
export type SimNodeClass = new (options: RaftNodeOptions) => SimNode;

/** A constructor compatible with `RaftHost`. */
export type SimHostClass = new (options: RaftHostOptions) => SimGroupHost;
