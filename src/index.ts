/**
 * Embeddable leader election for Node.js. Run several instances of a service, and at most one is the leader at any
 * time.
 *
 * Most programs need only these:
 * - {@link RaftNode}: one node of the cluster. `whileLeader` runs a job on the leader, `isLeader` checks the lease, and
 *   the `makeLeader` event announces each new leader on every node.
 * - {@link RaftNodeOptions}: the member list and the election timeout.
 * - `HttpTransport` from `raftbeat/http` connects the nodes, and `FileStore` from `raftbeat/file` persists their votes.
 * - {@link MemoryNetwork}: connects nodes within one process, for tests.
 * - {@link RaftError}: every error has a stable `code`.
 *
 * For advanced use:
 * - {@link RaftCore} and {@link RaftPeerSet}: the protocol as a pure state machine.
 * - {@link Transport} and {@link RaftStore}: the interfaces for custom transports and stores.
 * - The types of messages, stored data and metrics.
 *
 * @module raftbeat
 */

export { RaftCore } from './core/core.js';
export { type ErrorReply, RaftError, type RaftErrorCode, type RaftErrorDetails } from './core/errors.js';
export {
  LeaderElectFinishedEvent,
  LeaderLostEvent,
  MakeLeaderEvent,
  type RaftEvents,
  StateChangeEvent,
} from './core/events.js';
export { type Member, Membership, type Standpoint } from './core/membership.js';
export type {
  Beat,
  BeatReply,
  Beats,
  DatumKey,
  GroupRequest,
  GroupRequests,
  HoldRequest,
  LedGroup,
  MembersRequest,
  PeerReply,
  RaftRequest,
  ResignRequest,
  Transfer,
  Vote,
  VoteReply,
} from './core/messages.js';
export { NacosDatums, type NacosHost, type NacosWrite } from './core/nacos/datums.js';
export type {
  NacosCommit,
  NacosDatum,
  NacosDatumsReply,
  NacosDelete,
  NacosDoneReply,
  NacosGet,
  NacosPublish,
  NacosRemove,
  NacosRequest,
  NacosValue,
} from './core/nacos/messages.js';
export type { RaftCoreOptions } from './core/options.js';
export type {
  AnswerOutput,
  ChangesOutput,
  FetchPeerOutput,
  FoldOutput,
  NacosDatumOutput,
  NacosLacksOutput,
  NacosWrittenOutput,
  Output,
  SaveOutput,
  SendOutput,
  StoredState,
} from './core/outputs.js';
export { type PeerSnapshot, type PeerState, RaftPeer } from './core/peer.js';
export { RaftPeerSet, type RaftPeerSetOptions } from './core/peer-set.js';
export type { Dues } from './core/peer-table.js';
export type { ChangeWait } from './core/registry/change-queue.js';
export type { Base, Batch, DataChanges, Op, StoredData, StoredDatum } from './core/registry/datum.js';
export type { DatumChange, Datums } from './core/registry/datums.js';
export type { RegistryLimits } from './core/registry/limits.js';
export type { MemberChange, StoredMember } from './core/registry/members.js';
export type {
  BeatData,
  BeatDataReply,
  DatumsReply,
  ForwardedWrite,
  Founder,
  KeysReply,
  ListedKey,
  MemberRequest,
  ReadReply,
  StoreIdentity,
  WriteReply,
  WritesReply,
  WritesRequest,
} from './core/registry/messages.js';
export {
  Registry,
  type RegistryHost,
  type RegistryOptions,
} from './core/registry/registry.js';
export type { Addressed } from './core/registry/replication.js';
export type { Snapshot } from './core/registry/snapshot.js';
export type { Forwarded, MembersWrite, Write } from './core/registry/writes.js';
export type { Revision } from './core/revision.js';
export type { Rules, RulesName } from './core/rules.js';
export type { Timing } from './core/timing.js';
export { type GroupStore, MemoryGroupStore } from './host/group-store.js';
export { type LateCalls, type MemberChanges, RaftController, type Watch } from './node/controller.js';
export type { NacosChange, NacosData } from './node/nacos/data.js';
export type { NacosRegistry } from './node/nacos/registry.js';
export type { NacosDatumStore } from './node/nacos/store.js';
export { RaftNode, type RaftNodeEvents } from './node/node.js';
export type { RaftNodeOptions } from './node/options.js';
export type { AddPeerOptions, Published, WriteOptions } from './node/registry/client.js';
export type { Datum, DatumListener, KeyPattern } from './node/registry/watchers.js';
export type { Clock } from './runtime/clock.js';
export type { Elector, ListenerMethod } from './runtime/elector.js';
export type { LogFields, Logger, MessageLogger, WithAnyLogger } from './runtime/health/logger.js';
export type { RaftWarning } from './runtime/health/warnings.js';
export type { JobOptions, LeaderContext, WaitOptions } from './runtime/jobs/job-runner.js';
export { outsideJob } from './runtime/jobs/running-jobs.js';
export type { Submit } from './runtime/mailbox.js';
export type { PresetName, RuntimeOptions } from './runtime/options.js';
export { MemoryStore } from './runtime/store/memory-store.js';
export type { Recovery } from './runtime/store/recovery.js';
export type { RaftStore, Stored } from './runtime/store/store.js';
export type { BroadcastOptions, Receive, RequestOptions, Transport } from './runtime/transport.js';
export { recoverCluster } from './stores/recover.js';
export { MemoryNetwork, MemoryTransport } from './transports/memory.js';
export type {
  CommonMetrics,
  EventLoopDelay,
  Health,
  HostMetrics,
  JobFault,
  LeaderChange,
  LinkMetrics,
  PeerMetrics,
  PeerProblem,
  RaftMetrics,
  ReceivedMetrics,
  SaveMetrics,
  ScheduleRunStatus,
  ScheduleStatus,
  SentMetrics,
  Tally,
} from './wire/metrics-reply.js';
export type {
  BeatsReply,
  GroupReplies,
  HoldReply,
  HostStateReply,
  LeaderReply,
  MembersReply,
  RaftReply,
  RefusedBeat,
  ResignReply,
  StateReply,
} from './wire/replies.js';
