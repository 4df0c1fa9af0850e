import type { PeerSnapshot, PeerState } from '../../core/peer.js';
import type { RaftHostOptions } from '../../host/host-options.js';
import type { RaftNodeOptions } from '../../node/options.js';
import type { Published, WriteOptions } from '../../node/registry/client.js';
import type { Datum, DatumListener, KeyPattern } from '../../node/registry/watchers.js';
import type { LeaderContext } from '../../runtime/jobs/job-runner.js';
import type { Health } from '../../wire/metrics-reply.js';

/** The part of a peer that the simulator uses: of a node, or of one group of a host. */
export interface SimPeer {
  readonly state: PeerState;
  readonly term: number;
  readonly leader: PeerSnapshot | null;
  isLeader(): boolean;
  whileLeader(job: (context: LeaderContext) => unknown): Promise<void>;
  resign(to?: string): Promise<string>;
  // biome-ignore lint/suspicious/noExplicitAny: the events of RaftNode, whichever build it comes from
  on(name: any, listener: (event: any) => void): unknown;
}

/** The common part of nodes and hosts: each starts and stops as one process. */
export interface SimRunner {
  start(): Promise<void>;
  stop(): Promise<void>;
  metrics?(): { readonly ip: string; readonly health?: Partial<Health> };
  // biome-ignore lint/suspicious/noExplicitAny: the events of RaftNode, whichever build it comes from
  on(name: any, listener: (event: any) => void): unknown;
}

/** The part of a node that the simulator uses: `RaftNode`, a class that extends it, or another build of it. */
export interface SimNode extends SimPeer, SimRunner {
  publish(key: string, value: unknown, options?: WriteOptions): Promise<Published>;
  remove(key: string, options?: WriteOptions): Promise<boolean>;
  readDatum(key: string): Promise<Datum | null>;
  getDatum(key: string): Datum | null;
  keys(prefix?: string): readonly string[];
  listen(pattern: KeyPattern, listener: DatumListener): void;
  addPeer(ip: string): Promise<void>;
  promote(ip: string): Promise<void>;
  removePeer(ip: string): Promise<void>;
}

/** The part of a group that the simulator uses. */
export interface SimGroup extends SimPeer {
  leave(): Promise<void>;
}

/** The part of a host that the simulator uses: `RaftHost`, a class that extends it, or another build of it. */
export interface SimGroupHost extends SimRunner {
  group(name: string): SimGroup;
}

/** The class of the nodes. */
export type SimNodeClass = new (options: RaftNodeOptions) => SimNode;

/** The class of the hosts. */
export type SimHostClass = new (options: RaftHostOptions) => SimGroupHost;
